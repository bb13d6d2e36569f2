"""Follows a live migration: reports its progress, and helps it converge."""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Callable
from dataclasses import dataclass

from cluster.errors import Busy, NotFound, TaskFailed
from cluster.guests.forecast import ROUNDS_MAX, allowed_pause_s
from cluster.hypervisor.migrator import Migrator, Progress
from cluster.node.guests.tasks import Task
from cluster.node.migration.write_mirror import TOO_FAST

POLL_S, POLLS_PER_LINE = 1.0, 10
DISK_ROUNDS_MAX = 4


@dataclass
class Steering:
    """`disk_bytes` is the size of the mirrored disks, and `wanted_s` the configured downtime."""

    task: Task
    guest_id: int
    migrator: Migrator
    disk_bytes: int
    wanted_s: float

    async def run(self, is_paused: Callable[[], bool]) -> None:
        """Never returns. Raises TaskFailed if the migration does not converge."""
        progress, allowed_s, polls = Progress(), self.wanted_s, 0
        while progress.rounds <= ROUNDS_MAX or is_paused():
            if self.disk_bytes and not progress.rounds and progress.done > DISK_ROUNDS_MAX * self.disk_bytes:
                raise TaskFailed(TOO_FAST)
            whole = progress.done + progress.left
            self.task.step("migrating the running VM", progress.done / (whole or 1))
            if (polls := polls + 1) % POLLS_PER_LINE == 0:
                self.task.log(f"migration active, transferred {progress.done >> 20} MiB of {whole >> 20} MiB")
            await asyncio.sleep(POLL_S)
            with contextlib.suppress(Busy, NotFound, TaskFailed):  # it is finishing, and `send` reports the outcome
                progress = await self.migrator.progress(self.guest_id) or progress
                if allowed_s != (allowed_s := allowed_pause_s(self.wanted_s, progress.rounds)):
                    await self.migrator.allow_pause(self.guest_id, allowed_s)
                    self.task.log(f"The VM changes its memory quickly. Allowed downtime is now {allowed_s:g} s.")
        raise TaskFailed("The VM changes its memory faster than it can be sent. Pause it and retry.")
