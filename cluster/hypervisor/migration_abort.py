"""Ends a failed direct migration in an order that the source's QEMU survives.

When a multifd channel breaks, QEMU 7.2 reports the failure while its migration thread still runs. libvirt then turns
multifd off, which crashes that thread. So a migration is canceled before its channels are closed, and after a channel
has broken by itself, libvirt is held back until QEMU has cleaned up.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging

from cluster.control.line import Line
from cluster.deadline import time_limit
from cluster.errors import NotFound, QuireError
from cluster.hypervisor.block_exports import Monitor
from cluster.hypervisor.libvirt_connection import Connection
from cluster.hypervisor.migrating_qemu import MigratingQemu
from cluster.hypervisor.migrator import Direct
from cluster.hypervisor.outgoing_control import OutgoingControl

CANCEL_S = 5.0
CLEANUP_S = 15.0  # libvirt closes a connection that is silent for 20 s
POLL_S = 0.05

log = logging.getLogger(__name__)


class MigrationAbort:
    def __init__(self, libvirt: Connection, monitor: Monitor, guest_id: int) -> None:
        self._libvirt, self._monitor, self._guest_id = libvirt, monitor, guest_id
        self._waiting: asyncio.Task[None] | None = None

    def guard(self, control: Line) -> Line:
        """libvirt reports a failure to the target before it resets QEMU, so delaying that call delays the reset."""
        return OutgoingControl(control, self._proceed_after_cleanup, canceled=True)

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
        if self._waiting is not None:
            self._waiting.cancel()

    def _proceed_after_cleanup(self, control: OutgoingControl) -> None:
        self._waiting = asyncio.create_task(self._wait_for_cleanup())
        self._waiting.add_done_callback(lambda _task: control.proceed())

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
