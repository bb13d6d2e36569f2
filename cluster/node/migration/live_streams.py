"""The source's connections of a live migration: libvirt's through the tunnel, QEMU's through the relays if possible.

Reasons: docs/decisions/guests.md.
"""

from __future__ import annotations

import asyncio
import contextlib
import secrets
import socket
from collections.abc import Coroutine
from typing import Any

import msgspec

from cluster.control.line import BULK_BYTES, Line, StreamLine
from cluster.control.relay import PORTS, Job
from cluster.errors import InvalidInput, PeerError, QuireError, TaskFailed
from cluster.guests.routes import Route
from cluster.hypervisor.migration_target import Software
from cluster.hypervisor.migrator import Channel
from cluster.hypervisor.outgoing_control import OutgoingControl
from cluster.node.guests.tasks import Task
from cluster.node.migration import relays
from cluster.node.migration.calls import call
from cluster.node.migration.messages import Connect, Listen, Listening, Pickup, RunRelay
from cluster.node.migration.outbound import Outbound
from cluster.node.migration.write_mirror import WriteMirror

SILENT_S = 7.0  # of the target's daemon
GRACE_S = 1.0  # for libvirt to report why the migration has failed


class LiveStreams:
    """All its work runs in the tunnel's tasks. A broken connection fails the tunnel with a PeerError."""

    def __init__(self, task: Task, guest_id: int, outbound: Outbound, mirror: WriteMirror | None) -> None:
        self._task, self._guest_id, self._outbound, self._mirror = task, guest_id, outbound, mirror
        self._tunnel, self._target = outbound.tunnel, outbound.target
        self._relay: asyncio.Future[relays.LiveRelay | None] = asyncio.get_running_loop().create_future()
        self._numbers: dict[Channel, list[int]] = {}  # of the relay's unused connections
        self._relaying: asyncio.Task[None] | None = None
        self._tunneled: dict[str, Channel] = {}  # by ticket

    async def open(self, route: Route | None, disks: int, *, with_relay: bool) -> Software | None:
        """Returns the target's software, or None for release 0.2.0. The relays connect in the background."""
        if not with_relay:
            self._relay.set_result(None)
            return None
        answer = None
        if route is not None:
            with contextlib.suppress(InvalidInput):
                answer = msgspec.convert(await self._call(Listen("", route.target, 0)), Listening)
        if route is not None and answer is not None and answer.has_relay:
            self._numbers = {"memory": [0], "disks": list(range(1, 1 + disks))}
            self._relaying = self._tunnel.start(self._run_relay(route, 1 + disks))
        else:
            self._fall_back(f"{self._target} runs an older release")
        return answer.software if answer else None

    def carry(self, channel: Channel, connection: socket.socket) -> None:
        work = self._tunnel.start(self._carry(channel, connection))
        work.add_done_callback(lambda _work: connection.close())

    async def explain(self, cause: PeerError, sending: asyncio.Task[Any]) -> QuireError:
        """Ends a broken migration, and adds QEMU's error. libvirt reports that only after the target has responded, or
        its connection is closed. The former is better, because the response has the error of the target's QEMU."""
        if self._relaying is not None:
            self._relaying.cancel()
        for channels in (("memory", "disks"), ("control",)):
            for ticket, channel in self._tunneled.items():
                if channel in channels:
                    self._tunnel.disconnect(ticket)
            await asyncio.wait([sending], timeout=GRACE_S)
        if sending.done() and isinstance(error := sending.exception(), QuireError):
            return TaskFailed(f"{cause.message} {error.message}")
        return cause

    async def _run_relay(self, route: Route, count: int) -> None:
        certificates = self._outbound.transfers.certificates
        authority = await certificates.authority()
        credentials, ticket = await certificates.credentials(authority), secrets.token_hex(16)
        job = Job(credentials, route.source, route.target, self._target, ticket, 0, 0, self._tunnel.limit, count)
        try:
            async with relays.started_live(job, self._outbound.on_report) as relay:
                pickup = Pickup(route.source, route.target, authority, int(await relay.ready("listening")))
                request = RunRelay(self._guest_id, self._task.upid, ticket, count, pickup)
                reason = await _either(self._serve(relay, route), self._call(request))
            ports = f"Allow TCP ports {PORTS[0]} to {PORTS[-1]} between the nodes"
            problem = f"{self._target} cannot connect to {route.source} ({reason}). {ports}"
        except relays.RelayFailed as error:
            reason, problem = str(error), f"cannot listen on {route.source} ({error})"
        if self._relay.done():
            raise relays.interrupted(self._target, route.target, reason)
        self._fall_back(problem)

    async def _serve(self, relay: relays.LiveRelay, route: Route) -> str:
        await relay.until("connected")
        self._task.log(f"Sending directly to {route.target}, with TLS.")
        self._relay.set_result(relay)
        return await relay.until(None)

    def _fall_back(self, reason: str) -> None:
        self._task.log(f"Using the slower tunnel instead of a direct connection: {reason}.")
        self._relay.set_result(None)

    async def _carry(self, channel: Channel, connection: socket.socket) -> None:
        if channel != "control" and (relay := await asyncio.shield(self._relay)):
            if self._numbers[channel]:  # otherwise QEMU tries to reconnect a mirror that has failed
                relay.attach(self._numbers[channel].pop(0), connection)
            return
        own = socket.socket(fileno=connection.detach())
        line: Line = StreamLine(*await asyncio.open_connection(sock=own, limit=BULK_BYTES), BULK_BYTES)

        def on_cancel(control: OutgoingControl) -> None:
            """The migration has failed. libvirt would wait for a target whose QEMU hangs."""
            control.proceed()
            asyncio.get_running_loop().call_later(GRACE_S, self._tunnel.disconnect, ticket)

        if channel == "control":
            line = OutgoingControl(line, on_cancel, canceled=True)
            line = self._mirror.guard(line) if self._mirror else line
        ticket = self._tunnel.offer(line, counted=channel != "control")
        self._tunneled[ticket] = channel
        tunneled = contextlib.nullcontext() if channel == "control" else self._outbound.tunneled(ticket, live=True)
        async with tunneled as pickup:
            await self._call(Connect(self._guest_id, self._task.upid, ticket, channel, pickup))
        # The target has closed its end. The tunnel reports that too, unless its own connection is the broken one.
        await asyncio.sleep(GRACE_S)
        self._tunnel.disconnect(ticket)

    async def _call(self, request: Listen | RunRelay | Connect) -> Any:
        return await call(self._outbound.transfers.open_line, self._target, request, SILENT_S)


async def _either(*works: Coroutine[Any, Any, str]) -> str:
    """The outcome of the first to end."""
    tasks = [asyncio.create_task(each) for each in works]
    try:
        await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
        return next(each for each in tasks if each.done()).result()
    finally:
        for each in tasks:
            each.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)
