"""Transfers a VM: first the volumes that it does not write, then the running VM with its other disks."""

from __future__ import annotations

import asyncio
import contextlib
import time
from collections.abc import Awaitable, Callable
from dataclasses import dataclass, field
from typing import Any

from cluster.errors import PeerError, TaskFailed
from cluster.guests.forecast import wanted_pause_s
from cluster.guests.foreign_data import Loss
from cluster.guests.migration import Plan, Transfer
from cluster.guests.source import Source, rbd_images
from cluster.guests.volume_ids import format_of, is_of_host, on_pool
from cluster.hypervisor.base import Hypervisor, Run, RunEvent
from cluster.hypervisor.migrator import Outgoing
from cluster.node.guests.config.files import Found
from cluster.node.guests.runtime.launcher import opened_volumes
from cluster.node.guests.tasks import Task
from cluster.node.guests.volumes.disks import Disks
from cluster.node.migration import discs
from cluster.node.migration.calls import call
from cluster.node.migration.live_streams import LiveStreams
from cluster.node.migration.messages import Call, Fetch, Prepare
from cluster.node.migration.outbound import Outbound
from cluster.node.migration.pool_copies import PoolCopy
from cluster.node.migration.replica_transfer import ReplicaTransfer
from cluster.node.migration.steering import Steering
from cluster.node.migration.tunnel import Tunnel
from cluster.node.peer_lines import OpenLine
from cluster.storage import streams

LOOK_S = 1.0

HandOver = Callable[[], Awaitable[None]]


@dataclass
class Sending:
    """`paused_s` is when the guest stopped running here, on the monotonic clock."""

    task: Task
    found: Found
    plan: Plan
    tunnel: Tunnel
    hypervisor: Hypervisor
    disks: Disks
    open_line: OpenLine
    outbound: Outbound
    replica: ReplicaTransfer
    paused_s: float = 0.0
    _paused: asyncio.Event = field(default_factory=asyncio.Event)
    _pool_copies: dict[str, PoolCopy] = field(default_factory=dict)

    async def send(self, hand_over: HandOver, *, live: bool) -> None:
        """Calls `hand_over` as soon as the target has all data and the VM can no longer run on this node."""
        self.log_warnings()
        await self.replica.sync()
        await self.replica.lend()
        mirrored = [each for each in self.plan.copied if each.mirrored and self.hypervisor.opens_disks]
        reporting = self.tunnel.start(self.report_progress())
        for each in self.plan.copied:
            self.task.log(f"{each.volume} becomes {each.to} on {self.plan.target}.")
            if is_of_host(each.volume):
                self.task.log("This file is not on a storage. It is kept on this node and will be out of date.")
            if each not in mirrored:
                await self.tunnel.run(self.copy(each))
        await self.finish_copies()
        for volume, size in self.plan.discs.items() if self.plan.route else ():
            await discs.send(self.outbound, self.task, volume, (await self.disks.source(volume)).path, size)
        reporting.cancel()
        self.task.step(f"preparing {self.plan.target}", 0.0)
        empty, isos = {each.to: each.image.size for each in mirrored}, tuple(self.plan.discs)
        preparing = self.tunnel.start(
            self._call(Prepare(self.found.guest_id, self.task.upid, self.task.user, empty, isos))
        )
        if not live:
            await preparing
            await hand_over()
            return
        if self.replica.mirrored:  # the RAM and the writes are limited separately
            self.tunnel.limit //= 2
        async with self.replica.mirroring() as mirror:
            live_streams = LiveStreams(self.task, self.found.guest_id, self.outbound, mirror)
            await self._send_machine(await self._outgoing(mirrored, preparing, live_streams), live_streams, hand_over)

    async def _outgoing(
        self, mirrored: list[Transfer], preparing: Awaitable[dict[str, str]], live: LiveStreams
    ) -> Outgoing:
        opening = self.tunnel.start(live.open(self.plan.route, len(mirrored), with_relay=self.hypervisor.opens_disks))
        sources = {volume: await self.disks.source(volume) for volume in opened_volumes(self.found.config)}
        here = {volume: each.path for volume, each in sources.items()}
        there, names = await preparing, {each.volume: each.to for each in self.plan.transfers}
        paths = {path: there[names.get(volume, volume)] for volume, path in here.items()}
        shared = frozenset(path for volume, path in here.items() if volume not in names)
        target, images = await opening, frozenset(each.image.path for each in mirrored)
        converted = {
            here[each.volume]: Source(there[each.to], format_of(each.to), is_block=bool(on_pool(each.to)))
            for each in self.plan.transfers
            if each.involves_pool and each.volume in here
        }
        replicated = frozenset(each.image.path for each in self.replica.mirrored)
        return Outgoing(paths, images, shared, target, converted, replicated, rbd_images(sources.values()))

    def log_warnings(self) -> None:
        for warning in self.plan.warnings:
            (self.task.warn if isinstance(warning, Loss) else self.task.log)(str(warning))

    async def _call(self, request: Call) -> Any:
        return await call(self.open_line, self.plan.target, request)

    async def copy(self, transfer: Transfer, digests: str = "", *, again: bool = False) -> None:
        """`digests` is as in `streams.read`."""
        if transfer.involves_pool:
            if not again:
                copy = PoolCopy(transfer, self.found, self.task.upid, self.disks, self.outbound, self._call)
                self._pool_copies[transfer.volume] = copy
            await self._pool_copies[transfer.volume].send()
            return
        async with self.outbound.stream() as stream:
            reading = self.tunnel.start(streams.read(transfer.image.path, stream.sink, digests))
            await self._call(
                Fetch(self.found.guest_id, self.task.upid, stream.ticket, transfer.to, again, stream.pickup)
            )
            await reading

    async def finish_copies(self) -> None:
        for each in self._pool_copies.values():
            for warning in await self.tunnel.run(each.finish()):
                self.task.warn(warning)

    async def aclose(self) -> None:
        await self.tunnel.aclose()
        for each in self._pool_copies.values():
            await each.close()

    async def report_progress(self) -> None:
        while True:
            self.task.step("copying the disks", self.tunnel.sent / (self.plan.disk_bytes or 1))
            await asyncio.sleep(LOOK_S)

    async def _send_machine(self, outgoing: Outgoing, live: LiveStreams, hand_over: HandOver) -> None:
        guest_id, migrator = self.found.guest_id, self.hypervisor.migrator
        marking = asyncio.ensure_future(migrator.mark(guest_id))
        try:
            await asyncio.shield(marking)
        finally:
            await marking  # a mark that is set after a canceled task has ended would stay
        wanted_s = wanted_pause_s(self.found.config)
        await migrator.allow_pause(guest_id, wanted_s)
        disk_bytes = sum(each.image.size for each in self.plan.copied if each.mirrored)
        steering = Steering(self.task, guest_id, migrator, disk_bytes, wanted_s)
        async with migrator.listening(guest_id, live.carry):
            with contextlib.ExitStack() as afterwards:
                afterwards.callback(self.hypervisor.subscribe(self._on_event))
                afterwards.callback(self.tunnel.start(steering.run(self._paused.is_set)).cancel)
                sending = self.tunnel.start(migrator.send(guest_id, outgoing))
                released = self.tunnel.start(self._released())
                afterwards.callback(released.cancel)
                either: list[asyncio.Task[Any]] = [sending, released]
                try:
                    await self.tunnel.run(asyncio.wait(either, return_when=asyncio.FIRST_COMPLETED))
                except PeerError as error:
                    raise await live.explain(error, sending) from None
            if sending.done():
                sending.result()
                if await migrator.has_stayed(guest_id):  # libvirt reports success also where it could not end QEMU
                    raise TaskFailed("libvirt did not stop the VM on this node.")
            else:
                released.result()
            await hand_over()
            await self.tunnel.run(asyncio.wait([sending]))
        for note in sending.result():
            self.task.log(note)

    async def _released(self) -> None:
        await self._paused.wait()
        await self.hypervisor.migrator.released(self.found.guest_id)

    def _on_event(self, happening: RunEvent) -> None:
        if (happening.guest_id, happening.run) == (self.found.guest_id, Run.PAUSED):
            self.paused_s = self.paused_s or time.monotonic()
            self._paused.set()
