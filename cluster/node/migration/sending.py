"""What travels in a migration, in its order: images at rest, then the running machine with the disks it writes."""

from __future__ import annotations

import asyncio
import contextlib
import time
from dataclasses import dataclass
from typing import Any

from cluster.control.line import Line
from cluster.errors import Busy, NotFound, TaskFailed
from cluster.guests.forecast import ROUNDS_MAX, allowed_pause_s, wanted_pause_s
from cluster.guests.migration import Plan, Transfer, is_of_host
from cluster.hypervisor.base import Happening, Hypervisor, Run
from cluster.hypervisor.migrator import Channel, Progress
from cluster.node.guests.disks import Disks
from cluster.node.guests.files import Found
from cluster.node.guests.holders import Task
from cluster.node.guests.power import opened_volumes
from cluster.node.migration.calls import call
from cluster.node.migration.messages import Call, Connect, Fetch, Prepare
from cluster.node.migration.tunnel import Tunnel
from cluster.node.peer_lines import OpenLine
from cluster.storage import streams

LOOK_S, LOOKS_PER_LINE = 1.0, 10
DISK_ROUNDS_MAX = 4


@dataclass
class Sending:
    """`paused_s` is when the machine stopped running here, on the monotonic clock."""

    task: Task
    found: Found
    plan: Plan
    tunnel: Tunnel
    hypervisor: Hypervisor
    disks: Disks
    open_line: OpenLine
    paused_s: float = 0.0

    async def send(self, *, live: bool) -> None:
        """Returns when the target has all of it, and the machine is gone here."""
        for warning in self.plan.warnings:
            self.task.log(str(warning))
        mirrored = [each for each in self.plan.transfers if each.mirrored and self.hypervisor.opens_disks]
        telling = self.tunnel.start(self.tell_copied())
        for each in self.plan.transfers:
            self.task.log(f"{each.volume} becomes {each.to} on {self.plan.target}.")
            if is_of_host(each.volume):
                self.task.log("This file is not on a storage. It is kept on this node and will be out of date.")
            if each not in mirrored:
                await self.tunnel.run(self.copy(each))
        telling.cancel()
        self.task.step(f"preparing {self.plan.target}", 0.0)
        empty, discs = {each.to: each.image.size for each in mirrored}, tuple(self.plan.discs)
        preparing = self.tunnel.start(
            self._ask(Prepare(self.found.guest_id, self.task.upid, self.task.user, empty, discs))
        )
        opened = opened_volumes(self.found.config) if live else []
        here = {volume: (await self.disks.source(volume)).path for volume in opened}
        there, names = await preparing, {each.volume: each.to for each in self.plan.transfers}
        if live:
            paths = {path: there[names.get(volume, volume)] for volume, path in here.items()}
            await self._send_machine(paths, frozenset(each.image.path for each in mirrored))

    async def _ask(self, asked: Call) -> Any:
        return await call(self.open_line, self.plan.target, asked)

    async def copy(self, transfer: Transfer, digests: str = "", *, again: bool = False) -> None:
        """`digests` as `streams.reading` takes them."""
        async with streams.reading(transfer.image.path, digests) as line:
            await self._ask(Fetch(self.found.guest_id, self.task.upid, self.tunnel.offer(line), transfer.to, again))

    async def tell_copied(self) -> None:
        while True:
            self.task.step("copying the disks", self.tunnel.sent / (self.plan.disk_bytes or 1))
            await asyncio.sleep(LOOK_S)

    async def _send_machine(self, paths: dict[str, str], mirrored: frozenset[str]) -> None:
        guest_id, migrator = self.found.guest_id, self.hypervisor.migrator
        marking = asyncio.ensure_future(migrator.mark(guest_id))
        try:
            await asyncio.shield(marking)
        finally:
            await marking  # a mark that came after a stopped task's end would stay
        await migrator.allow_pause(guest_id, wanted_pause_s(self.found.config))
        async with contextlib.AsyncExitStack() as afterwards:
            await afterwards.enter_async_context(migrator.listening(guest_id, self._carry))
            afterwards.callback(self.hypervisor.subscribe(self._hear))
            afterwards.callback(self.tunnel.start(self._steer()).cancel)
            for note in await self.tunnel.run(migrator.send(guest_id, paths, mirrored)):
                self.task.log(note)
        if await migrator.has_stayed(guest_id):  # libvirt reports success also where it could not end the machine
            raise TaskFailed("libvirt did not stop the VM on this node.")

    def _carry(self, channel: Channel, line: Line) -> None:
        ticket = self.tunnel.offer(line, counted=channel != "control")
        self.tunnel.start(self._ask(Connect(self.found.guest_id, self.task.upid, ticket, channel)))

    def _hear(self, happening: Happening) -> None:
        if (happening.guest_id, happening.run) == (self.found.guest_id, Run.PAUSED):
            self.paused_s = self.paused_s or time.monotonic()

    async def _steer(self) -> None:
        """Tells how far it is, and allows a longer pause where the rounds do not get short enough."""
        guest_id, migrator, looks = self.found.guest_id, self.hypervisor.migrator, 0
        wanted_s = allowed_s = wanted_pause_s(self.found.config)
        progress, disks = Progress(), sum(each.image.size for each in self.plan.transfers if each.mirrored)
        while progress.rounds <= ROUNDS_MAX or self.paused_s:
            if disks and not progress.rounds and progress.done > DISK_ROUNDS_MAX * disks:
                raise TaskFailed("The VM writes to its disks faster than they can be sent. Pause it and retry.")
            whole = progress.done + progress.left
            self.task.step("migrating the running VM", progress.done / (whole or 1))
            if (looks := looks + 1) % LOOKS_PER_LINE == 0:
                self.task.log(f"migration active, transferred {progress.done >> 20} MiB of {whole >> 20} MiB")
            await asyncio.sleep(LOOK_S)
            with contextlib.suppress(Busy, NotFound, TaskFailed):  # it is ending, and `send` says how
                progress = await migrator.progress(guest_id) or progress
                if allowed_s != (allowed_s := allowed_pause_s(wanted_s, progress.rounds)):
                    await migrator.allow_pause(guest_id, allowed_s)
                    self.task.log(f"The VM changes its memory quickly. Allowed downtime is now {allowed_s:g} s.")
        raise TaskFailed("The VM changes its memory faster than it can be sent. Pause it and retry.")
