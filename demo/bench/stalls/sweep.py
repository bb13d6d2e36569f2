"""Sends every case to the node, and reports each outcome."""

from __future__ import annotations

import asyncio
import contextlib
import logging
import re
import traceback
from collections.abc import AsyncIterator
from typing import Any

from cluster.errors import Forbidden, QuireError
from datacenter.api import envelope, parameters
from datacenter.api.endpoint import Endpoint
from datacenter.api.table import ENDPOINTS
from demo.bench.stalls import examples
from demo.bench.stalls.cases import Case, cases
from demo.bench.stalls.meter import Meter
from demo.bench.stalls.node import Node
from demo.bench.stalls.run import EXAMPLE, Outcome
from demo.bench.stalls.sandbox import NoProgram

BEGUN_S, FINISHED_S = 0.05, 5.0
ACCEPTED_COST = 4  # a request that passes validation counts this often, because it takes much longer

log = logging.getLogger(__name__)


class Faults(logging.Handler):
    """The unexpected exceptions of handlers, tasks and background work. All of them are logged."""

    def __init__(self) -> None:
        super().__init__(logging.WARNING)
        self.found: list[str] = []

    def emit(self, record: logging.LogRecord) -> None:
        if record.exc_info and (error := record.exc_info[1]) and not isinstance(error, NoProgram):
            frames = [f"{each.filename}:{each.lineno}" for each in traceback.extract_tb(error.__traceback__)]
            own = re.findall(r"/((?:cluster|datacenter)/\S+)", " ".join(reversed(frames)))
            self.found.append(f"{type(error).__name__} at {' < '.join(own[:3])}: {str(error)[:100]}")


def _needs_ceph(endpoint: Endpoint) -> bool:
    """These come last, because Ceph's daemons would block changes to the node."""
    return "/ceph/" in endpoint.path and "/ceph/deploy" not in endpoint.path


class Sweep:
    def __init__(self, meter: Meter) -> None:
        self._meter, self._node, self._faults = meter, Node(), Faults()
        logging.getLogger().handlers = [self._faults]

    async def run(self, seed: int, count: int, only: str) -> AsyncIterator[Outcome]:
        await self._node.start()
        for endpoint in sorted(ENDPOINTS, key=_needs_ceph):
            if re.search(only, examples.label(endpoint)):
                if _needs_ceph(endpoint):
                    await self._node.deploy_ceph()
                yield await self._send(endpoint, Case(EXAMPLE, {}))
                for sequence in cases(endpoint, seed):
                    left = count
                    for case in sequence:
                        yield (outcome := await self._send(endpoint, case))
                        left -= 1 if outcome.refusal.startswith("4") else ACCEPTED_COST
                        if left <= 0:
                            break
        await self._node.stop()

    async def _send(self, endpoint: Endpoint, case: Case) -> Outcome:
        given = examples.request(endpoint, next(iter(case.given), "")) | case.given
        await self._steps(examples.steps(examples.BEFORE, endpoint))
        await asyncio.sleep(0)
        self._meter.reset()
        refusal = await self._call(endpoint, given)
        if not refusal:
            await self._steps(examples.steps(examples.AFTER, endpoint))
        await asyncio.sleep(0)
        cpu_s, wall_s, where = self._meter.cpu_s, self._meter.wall_s, self._meter.where
        if endpoint.method != "GET":
            await self._node.restore()
        faults, self._faults.found = self._faults.found, []
        return Outcome(examples.label(endpoint), case.label, refusal, faults, cpu_s, wall_s, where)

    async def _call(self, endpoint: Endpoint, given: dict[str, Any]) -> str:
        """The refusal, if any. root@pam comes second, because it skips permission checks that parse the values."""
        wait_s = BEGUN_S if examples.WAITING.search(examples.label(endpoint)) else FINISHED_S
        try:
            try:
                await self._node.call(endpoint, given, examples.ADMINISTRATOR, wait_s)
            except Forbidden:
                await self._node.call(endpoint, given, examples.ROOT, wait_s)
        except QuireError as error:
            return f"{envelope.failure('json', error).status_code} {error.message[:150]} {error.fields or ''}"[:300]
        except parameters.WrongBody as error:
            return f"{error.status} {error.reason}"
        except Exception:
            log.exception("The endpoint failed")
            return "500 internal error"
        return ""

    async def _steps(self, steps: list[str]) -> None:
        for step in steps:
            try:
                with contextlib.suppress(QuireError):  # a VM with extreme settings need not start, for example
                    await self._node.step(step)
            except Exception:
                log.exception("%s failed", step)
