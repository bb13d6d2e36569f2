"""Runs checks in the background, publishes their findings as they arrive, and keeps the latest results."""

from __future__ import annotations

import asyncio
import logging
import secrets
from collections import OrderedDict
from collections.abc import Awaitable, Callable, Coroutine, Sequence
from dataclasses import replace
from typing import Any

from cluster.control.check_requests import CheckProgress
from cluster.deadline import time_limit
from cluster.errors import Busy, NotFound, QuireError
from cluster.health.findings import Finding
from cluster.membership.join.preflight import Report
from cluster.message import Message

KEPT_MAX, RUNNING_MAX, FINDINGS_MAX = 8, 3, 400
CHECK_S, WAIT_S = 60.0, 15.0
SENTENCE_CHARS = 400

log = logging.getLogger(__name__)


class Checks:
    def __init__(
        self, publish: Callable[[CheckProgress], None], run: Callable[[Coroutine[Any, Any, None]], object]
    ) -> None:
        self._publish, self._spawn = publish, run
        self._kept: OrderedDict[str, CheckProgress] = OrderedDict()
        self._running: set[str] = set()
        self._changed = asyncio.Event()

    def start(self, kind: str, work: Callable[[Report], Awaitable[None]]) -> str:
        """Returns the check's ID. Raises Busy."""
        if len(self._running) >= RUNNING_MAX:
            raise Busy(Message("Too many checks are running on this node. Try again in a few seconds."))
        state = CheckProgress(secrets.token_hex(8), kind, done=False, findings=[])
        self._kept[state.id] = state
        while len(self._kept) > KEPT_MAX:
            self._kept.popitem(last=False)
        self._running.add(state.id)
        self._spawn(self._run(state, work))
        return state.id

    async def state(self, id_: str, after: int = -1, wait_s: float = 0) -> CheckProgress:
        loop = asyncio.get_running_loop()
        until_s = loop.time() + min(max(wait_s, 0.0), WAIT_S)
        while True:
            state = self._kept.get(id_)
            if state is None:
                raise NotFound(Message("This check no longer exists. Start a new one."))
            left_s = until_s - loop.time()
            if state.done or len(state.findings) > after or left_s <= 0:
                return state
            try:
                async with time_limit(left_s):
                    await self._changed.wait()
            except TimeoutError:
                continue

    async def _run(self, state: CheckProgress, work: Callable[[Report], Awaitable[None]]) -> None:
        def report(findings: Sequence[Finding]) -> None:
            room = FINDINGS_MAX - len(state.findings)
            state.findings += [_bounded(each) for each in findings[: max(room, 0)]]
            self._notify(state)

        try:
            async with time_limit(CHECK_S):
                await work(report)
        except TimeoutError:
            report(
                [Finding("check", "error", Message("The check timed out after {seconds} s.", seconds=f"{CHECK_S:g}"))]
            )
        except QuireError as error:
            report([Finding("check", "error", error.message)])
        except Exception as error:
            log.exception("a check failed unexpectedly")
            report([Finding("check", "error", f"An internal error ({type(error).__name__}), see the daemon's log.")])
        finally:
            state.done = True
            self._running.discard(state.id)
            self._notify(state)

    def _notify(self, state: CheckProgress) -> None:
        self._publish(state)
        changed, self._changed = self._changed, asyncio.Event()
        changed.set()


def _bounded(finding: Finding) -> Finding:
    """Limits a finding to one printable row, because it can contain text from a peer."""
    text = "".join(char if char.isprintable() else " " for char in finding.sentence)[:SENTENCE_CHARS]
    return replace(finding, sentence=finding.sentence if text == finding.sentence else text, node=finding.node[:64])
