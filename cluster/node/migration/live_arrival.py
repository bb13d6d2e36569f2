"""The target's connections of a live migration. `live_streams.py` has the source's."""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Callable

from cluster.control.line import Line, join
from cluster.control.relay import Job
from cluster.hypervisor.migrator import Migrator
from cluster.node.migration import relays
from cluster.node.migration.messages import Connect, Listen, Listening, RunRelay
from cluster.node.migration.transfers import Transfers

GRACE_S = 2.0  # for the source to fetch QEMU's error


class LiveArrival:
    def __init__(self, migrator: Migrator, transfers: Transfers) -> None:
        self._migrator, self._transfers = migrator, transfers
        self._controls: dict[Line, Connect] = {}  # the open connections to libvirt

    async def listen(self, request: Listen) -> Listening:
        """The problem makes an earlier release use the tunnel instead of multifd, whose failure can crash its QEMU."""
        problem = f"{self._transfers.node} runs a newer release"
        return Listening(await self._migrator.software(), problem, has_relay=True)

    async def connect(self, source: str, request: Connect) -> None:
        with contextlib.closing(await self._migrator.connect(request.guest_id, request.channel)) as near:
            if request.channel == "control":
                # One of an earlier attempt could otherwise kill this attempt's QEMU when it is finally closed.
                self._disconnect_libvirt(lambda each: each.guest_id == request.guest_id and each.task != request.task)
                self._controls[near] = request
            try:
                await join(await self._transfers.pull(source, request.ticket, request.pickup), near)
            finally:
                self._controls.pop(near, None)

    async def run_relay(self, source: str, request: RunRelay) -> str:
        """Returns only if the relay cannot connect, with the reason. Raises PeerError if it fails later."""
        pickup, is_connected = request.pickup, False
        credentials = await self._transfers.certificates.credentials(pickup.authority)
        job = Job(
            credentials, pickup.target, pickup.source, source, request.ticket, 0, pickup.relay_port, 0, request.count
        )
        try:
            async with relays.started_live(job) as relay:
                await relay.ready("connected")
                is_connected = True
                while True:
                    number = int(await relay.until("wanted"))
                    with await self._migrator.open(request.guest_id, "disks" if number else "memory") as connection:
                        relay.attach(number, connection)
        except relays.RelayFailed as error:
            if not is_connected:
                return str(error)
            # The source may be unreachable, and unable to end the incoming QEMU.
            asyncio.get_running_loop().call_later(
                GRACE_S, self._disconnect_libvirt, lambda each: each.task == request.task
            )
            raise relays.interrupted(self._transfers.node, pickup.target, error) from None

    def _disconnect_libvirt(self, matches: Callable[[Connect], bool]) -> None:
        for line, request in self._controls.items():
            if matches(request):
                line.close()
