"""Ends a failed direct migration in an order that the source's QEMU survives.

When a multifd channel breaks, QEMU 7.2 reports the failure while its migration thread still runs. libvirt then turns
multifd off, which crashes that thread. So a migration is canceled before its channels are closed, and after a channel
has broken by itself, libvirt is held back until QEMU has cleaned up.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
from collections.abc import Callable, Coroutine
from typing import Any

from cluster.control.line import Line
from cluster.deadline import time_limit, within
from cluster.errors import NotFound, QuireError
from cluster.hypervisor.block_exports import Monitor
from cluster.hypervisor.libvirt_connection import Connection
from cluster.hypervisor.migrating_qemu import MigratingQemu
from cluster.hypervisor.migrator import Direct
from cluster.hypervisor.outgoing_control import OutgoingControl

CANCEL_S = 5.0
CLEANUP_S = 15.0  # libvirt closes a connection that is silent for 20 s
POLL_S = 0.05
GRACE_S = 0.25  # for QEMU to notice that its channel broke together with the control connection

log = logging.getLogger(__name__)


class _DelayedClose:
    def __init__(self, line: Line, close: Callable[[], None]) -> None:
        self.read, self.write, self.close = line.read, line.write, close


class MigrationAbort:
    def __init__(self, libvirt: Connection, monitor: Monitor, guest_id: int) -> None:
        self._libvirt, self._monitor, self._guest_id = libvirt, monitor, guest_id
        self._delays: list[asyncio.Task[None]] = []
        self._is_closed = False

    def guard(self, control: Line) -> Line:
        """libvirt reports a failure to the target before it resets QEMU, so delaying that call delays the reset.

        A lost connection would end the call, so libvirt learns of that late too."""
        line = _DelayedClose(control, lambda: self._after(self._wait_if_failed, control.close))
        return OutgoingControl(line, self._proceed_after_cleanup, canceled=True)

    async def cancel(self, qemu: MigratingQemu, direct: Direct) -> None:
        """Call this before the control connection is closed."""
        memory, disks = direct.ports[:1], direct.ports[1:]
        # In the final pause, QEMU accepts no command while it waits for one of these connections.
        qemu.disconnect(direct.address, disks)
        qemu.unblock(direct.address, memory)
        with contextlib.suppress(QuireError):  # the job has ended, or QEMU stays blocked until it is disconnected
            await self._libvirt.on(self._guest_id, lambda lib, domain: lib.main.virDomainAbortJob(domain), CANCEL_S)
        qemu.disconnect(direct.address, memory)
        await self._wait_for_cleanup()

    def close(self) -> None:
        self._is_closed = True
        for each in self._delays:
            each.cancel()

    def _proceed_after_cleanup(self, control: OutgoingControl) -> None:
        self._after(self._wait_for_cleanup, control.proceed)

    def _after(self, wait: Callable[[], Coroutine[Any, Any, None]], action: Callable[[], None]) -> None:
        if self._is_closed:
            action()
        else:
            self._delays.append(task := asyncio.create_task(wait()))
            task.add_done_callback(lambda _task: action())

    async def _wait_if_failed(self) -> None:
        await asyncio.sleep(GRACE_S)
        with contextlib.suppress(QuireError, TimeoutError):  # QEMU has exited, or is blocked in the final pause
            migration = await within(self._monitor(self._guest_id, "query-migrate", None), CANCEL_S)
            if migration.get("status") == "failed":
                await self._wait_for_cleanup()

    async def _wait_for_cleanup(self) -> None:
        """QEMU's last step is to unregister the migration from `yank`. It sends no event for that."""
        try:
            async with time_limit(CLEANUP_S):
                while {"type": "migration"} in await self._monitor(self._guest_id, "query-yank", None):  # noqa: ASYNC110
                    await asyncio.sleep(POLL_S)
        except NotFound:
            return
        except (QuireError, TimeoutError) as error:
            log.warning("VM %d has not confirmed the end of its migration: %r", self._guest_id, error)
