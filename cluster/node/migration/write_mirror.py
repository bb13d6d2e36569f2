"""Sends a VM's writes to its replica during a live migration, in rounds. The last round runs while the VM is paused.

The source's disks are only read. libvirt cannot complete the migration until the target has flushed the last round, so
after any earlier failure the VM resumes on the source. Reasons: docs/decisions/guests.md.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import Awaitable

from cluster.control.line import Line
from cluster.deadline import time_limit
from cluster.errors import TaskFailed, Unavailable
from cluster.hypervisor.outgoing_control import OutgoingControl
from cluster.hypervisor.write_tracking import WriteTracker
from cluster.storage.replicas.process import Worker

CATCH_UP_ROUNDS_MAX = 20
SHORT_ROUND_S, SHORT_ROUND_BYTES = 1.0, 1 << 20
ROUND_INTERVAL_S = 0.25
LAST_ROUND_S = 15.0  # libvirt closes a connection that is silent for 20 s
TOO_FAST = "The VM writes to its disks faster than they can be sent. Pause it and retry."


class WriteMirror:
    """`received` completes when the target has flushed the worker's whole stream and closed the disks."""

    def __init__(self, tracker: WriteTracker, disk_count: int, worker: Worker, received: Awaitable[None]) -> None:
        self._tracker, self._disk_count = tracker, disk_count
        self._worker, self._received = worker, received
        self._finishing: asyncio.Future[OutgoingControl] = asyncio.get_running_loop().create_future()
        self._deadline = time_limit(None)

    async def catch_up(self) -> None:
        """Returns when a round is short enough for the downtime."""
        for _ in range(CATCH_UP_ROUNDS_MAX):
            began_s = time.monotonic()
            if await self._round() <= SHORT_ROUND_BYTES or time.monotonic() - began_s <= SHORT_ROUND_S:
                return
        raise TaskFailed(TOO_FAST)

    def guard(self, control: Line) -> Line:
        """Every control connection of libvirt must pass through this."""
        return OutgoingControl(control, self._finishing.set_result)

    async def follow(self) -> None:
        """Runs beside the transfer of the RAM. Returns when it has let libvirt complete the migration."""
        self._finishing.add_done_callback(self._limit_downtime)
        try:
            async with self._deadline:
                while not (await asyncio.wait([self._finishing], timeout=ROUND_INTERVAL_S))[0]:
                    await self._round()
                await self._send(await self._tracker.rotate(), is_last=True)
                await self._received
        except TimeoutError:
            raise TaskFailed(f"The VM's last writes did not reach the target within {LAST_ROUND_S:g} s.") from None
        finally:
            self._finishing.remove_done_callback(self._limit_downtime)
        self._finishing.result().proceed()

    def _limit_downtime(self, _finishing: object) -> None:
        self._deadline.reschedule(asyncio.get_running_loop().time() + LAST_ROUND_S)

    async def _round(self) -> int:
        """A block that changes while it is read is in the next bitmap, and is sent again."""
        bitmap = await self._tracker.rotate()
        try:
            size = await self._send(bitmap)
        except Unavailable:  # QEMU deactivates the disks when it pauses the VM, and a new export reactivates them
            size = await self._send(bitmap)
        await self._tracker.discard(bitmap)
        return size

    async def _send(self, bitmap: str, *, is_last: bool = False) -> int:
        async with self._tracker.exported(bitmap) as socket:
            self._worker.request(
                "send_writes", socket=socket, bitmap=bitmap, disk_count=self._disk_count, is_last=is_last
            )
            return int(await self._worker.answer())
