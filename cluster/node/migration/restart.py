"""The source's side of a container migration: copy while it runs, shut it down, and copy the changes.

The target starts it only when its config has arrived. So until the rename is proposed, it can safely restart here.
"""

from __future__ import annotations

import asyncio
import tempfile
import time
from collections.abc import Iterable

from cluster.errors import Changed, Conflict, NotFound, TaskFailed
from cluster.guests import unfinished
from cluster.guests.config import GuestConfig
from cluster.guests.volume_ids import on_pool
from cluster.hypervisor.base import Run
from cluster.node.containers.power import ContainerPower
from cluster.node.containers.volumes import images_of
from cluster.node.guests.config.files import GuestFiles
from cluster.node.guests.tasks import Task
from cluster.node.migration.sending import Sending

ROUNDS_MAX, FEW_BYTES = 3, 256 << 20  # a round that has sent less is the last before the stop


class Restart:
    def __init__(self, files: GuestFiles, power: ContainerPower) -> None:
        self._files, self.power = files, power
        self._waited: dict[int, str] = {}  # by guest, the migration whose shutdown is over

    async def send(self, sending: Sending, run: Run | None, shutdown_s: int) -> None:
        """Returns when the target has all data and the volumes are unmounted here."""
        task, guest_id, tunnel = sending.task, sending.found.guest_id, sending.tunnel
        if await self.power.is_up(guest_id) != (run is not None):
            raise Changed("The container has just started or stopped. Try again.")
        sending.log_warnings()
        mounted = images_of(sending.found.config.main)
        paths = await sending.disks.paths(mounted)

        async def copy(*, again: bool) -> int:
            before = tunnel.sent
            await self.power.host.flush(guest_id, paths)
            for number, each in enumerate(sending.plan.copied):
                if not again or each.volume in mounted.values():
                    await tunnel.run(sending.copy(each, f"{digests}/{number}", again=again))
            return tunnel.sent - before

        with tempfile.TemporaryDirectory(prefix="quire-migration-") as digests:
            await sending.replica.sync(digests if run else "")
            reporting = tunnel.start(sending.report_progress())
            for rounds in range(ROUNDS_MAX if run else 1):
                if await copy(again=rounds > 0) < FEW_BYTES:
                    break
            reporting.cancel()
            if run is None:
                await self._finish(sending, mounted.values())
                return
            await self._files.change(guest_id, lambda config: _note_shutdown(config, shutdown_s), task.user)
            task.step("restarting the container", 0.9)
            sending.paused_s = time.monotonic()
            ending = asyncio.ensure_future(self.power.soft_off(task, guest_id, shutdown_s, force=False))
            try:
                await asyncio.shield(ending)
                await copy(again=True)
                await sending.replica.sync(digests)
                await self._finish(sending, mounted.values())
            except BaseException:
                await asyncio.gather(ending, return_exceptions=True)  # a shutdown cannot be canceled
                self._waited[guest_id] = task.upid
                await run_again(self.power, task, guest_id, run.value)
                raise

    async def _finish(self, sending: Sending, volumes: Iterable[str]) -> None:
        await sending.finish_copies()
        await sending.replica.lend()
        for volume in filter(on_pool, volumes):  # the target may want to delete or roll back a shared one
            await sending.disks.act(volume, "detach")

    async def settle(self, task: Task, guest_id: int) -> None:
        """For a container that stays. The target is cleared first, so that a pending rename can no longer succeed."""
        await self._files.change(guest_id, unfinished.forget_target, task.user)
        config = self._files.here(guest_id).config
        until_s = unfinished.get(config, unfinished.PAUSE)
        if until_s and self._waited.pop(guest_id, "") != unfinished.get(config, unfinished.TASK):
            await self.power.host.ended(guest_id, int(until_s) - time.time())
        await run_again(self.power, task, guest_id, unfinished.get(config, unfinished.RUN))


async def run_again(power: ContainerPower, task: Task, guest_id: int, run: str) -> None:
    """Start the container if it was running before the migration."""
    if run and not await power.is_up(guest_id):
        try:
            await power.launch(task, guest_id)
        except (Conflict, NotFound, TaskFailed) as error:  # trying again would not help
            task.warn(f"CT {guest_id} failed to start: {error.message}")


def _note_shutdown(config: GuestConfig, shutdown_s: int) -> None:
    if (note := unfinished.read(config)) is None:
        raise Changed("The container's lock was removed.")
    note[unfinished.PAUSE] = str(int(time.time()) + shutdown_s)
