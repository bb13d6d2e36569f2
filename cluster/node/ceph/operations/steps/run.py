"""One execution of a step, and its waits."""

from __future__ import annotations

import asyncio
import contextlib
import time
from collections.abc import Awaitable, Callable
from dataclasses import dataclass

from cluster.ceph.maps import Maps
from cluster.ceph.operations.record import Operation, Step
from cluster.errors import Conflict, NoQuorum, OutcomeUnknown, TaskFailed, Unavailable
from cluster.message import Message, clipped
from cluster.node.ceph.assembly import Ceph
from cluster.node.ceph.client import CephRefusal
from cluster.node.ceph.host.interface import Log
from cluster.node.ceph.operations.environment import OperationEnvironment
from cluster.node.ceph.operations.journal import Journal

PAUSE_MIN_S, PAUSE_MAX_S = 0.1, 5.0
QUIET_S, REPORT_S, STALL_S = 2.0, 60.0, 3600.0


@dataclass
class Run:
    env: OperationEnvironment
    journal: Journal
    operation: Operation
    step: Step
    log: Log
    warn: Log

    def __post_init__(self) -> None:
        self._began_s = time.monotonic()
        self._report_at_s, self._logged = self._began_s + QUIET_S, -1

    @property
    def ceph(self) -> Ceph:
        return self.env.ceph

    async def retry(self, attempt: Callable[[], Awaitable[object]], timeout_s: float = 0.0) -> None:
        """Repeats `attempt` while it is refused, and shows the reason. The last refusal fails the step."""
        deadline_s = time.monotonic() + (timeout_s or self.operation.plan.timeout_s)
        while True:
            try:
                await attempt()
            except (Conflict, Unavailable) as error:
                if time.monotonic() > deadline_s:
                    raise
                await self._pause(Message("Waiting: {reason}", reason=clipped(error.message, 300)))
            else:
                return

    async def await_data(self, is_done: Callable[[Maps], bool]) -> None:
        """Data can move for days, so only the time without progress is bounded."""
        peak, last, progress_s = 1, 0, time.monotonic()
        while time.monotonic() - progress_s < STALL_S:
            try:
                maps = await self.ceph.client.maps()
            except (CephRefusal, Unavailable) as error:
                await self._pause(error.message)
                continue
            if is_done(maps):
                return
            backlog = maps.activity.degraded + maps.activity.misplaced
            if backlog < last:
                progress_s = time.monotonic()
            peak, last = max(peak, backlog), backlog
            message = Message("Objects left to copy: {count}", count=backlog) if backlog else ""
            await self._pause(message, min(100 * (peak - backlog) // peak, 99) if peak > 1 else 0)
        raise TaskFailed(Message("Ceph has moved no data for an hour. Check its health, flags and free space."))

    async def _pause(self, message: str, percent: int = 0) -> None:
        """Raises TaskFailed if the operation has failed. A report changes the store, so reports are spaced out."""
        if (latest := self.journal.latest(self.operation)) and not latest.is_running:
            raise TaskFailed(latest.status.message)
        now_s = time.monotonic()
        if now_s >= self._report_at_s:
            self._report_at_s = now_s + min(max(QUIET_S, (now_s - self._began_s) / 20), REPORT_S)
            if message and percent != self._logged:
                self._logged = percent
                self.log(message)
            with contextlib.suppress(NoQuorum, OutcomeUnknown):
                await self.journal.change(
                    self.operation, lambda each: each.with_position(self.step.node, message=message, percent=percent)
                )
        await asyncio.sleep(min(PAUSE_MIN_S + (now_s - self._began_s) / 15, PAUSE_MAX_S))
