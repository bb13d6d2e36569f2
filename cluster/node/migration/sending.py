"""Transfers a VM: first the volumes that it does not write, then the running VM with its other disks."""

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
from cluster.hypervisor.base import Hypervisor, Run, RunEvent
from cluster.hypervisor.migrator import Channel, Progress
from cluster.node.guests.disks import Disks
from cluster.node.guests.files import Found
from cluster.node.guests.power import opened_volumes
from cluster.node.guests.tasks import Task
from cluster.node.migration.calls import call
from cluster.node.migration.messages import Call, Connect, Fetch, Prepare
from cluster.node.migration.tunnel import Tunnel
from cluster.node.peer_lines import OpenLine
from cluster.storage import streams

LOOK_S, LOOKS_PER_LINE = 1.0, 10
DISK_ROUNDS_MAX = 4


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
    paused_s: float = 0.0

    async def send(self, *, live: bool) -> None:
        """Returns when the target has all data and the VM is gone from this node."""
        for warning in self.plan.warnings:
            self.task.log(str(warning))
        mirrored = [each for each in self.plan.transfers if each.mirrored and self.hypervisor.opens_disks]
        reporting = self.tunnel.start(self.report_progress())
        for each in self.plan.transfers:
            self.task.log(f"{each.volume} becomes {each.to} on {self.plan.target}.")
            if is_of_host(each.volume):
                self.task.log("This file is not on a storage. It is kept on this node and will be out of date.")
            if each not in mirrored:
                await self.tunnel.run(self.copy(each))
        reporting.cancel()
        self.task.step(f"preparing {self.plan.target}", 0.0)
        empty, discs = {each.to: each.image.size for each in mirrored}, tuple(self.plan.discs)
        preparing = self.tunnel.start(
            self._call(Prepare(self.found.guest_id, self.task.upid, self.task.user, empty, discs))
        )
        opened = opened_volumes(self.found.config) if live else []
        here = {volume: (await self.disks.source(volume)).path for volume in opened}
        there, names = await preparing, {each.volume: each.to for each in self.plan.transfers}
        if live:
            paths = {path: there[names.get(volume, volume)] for volume, path in here.items()}
            await self._send_machine(paths, frozenset(each.image.path for each in mirrored))

    async def _call(self, request: Call) -> Any:
        return await call(self.open_line, self.plan.target, request)

    async def copy(self, transfer: Transfer, digests: str = "", *, again: bool = False) -> None:
        """`digests` is as in `streams.reading`."""
        async with streams.reading(transfer.image.path, digests) as line:
            await self._call(Fetch(self.found.guest_id, self.task.upid, self.tunnel.offer(line), transfer.to, again))

    async def report_progress(self) -> None:
        while True:
            self.task.step("copying the disks", self.tunnel.sent / (self.plan.disk_bytes or 1))
            await asyncio.sleep(LOOK_S)

    async def _send_machine(self, paths: dict[str, str], mirrored: frozenset[str]) -> None:
        guest_id, migrator = self.found.guest_id, self.hypervisor.migrator
        marking = asyncio.ensure_future(migrator.mark(guest_id))
        try:
            await asyncio.shield(marking)
        finally:
            await marking  # a mark that is set after a canceled task has ended would stay
        await migrator.allow_pause(guest_id, wanted_pause_s(self.found.config))
        async with contextlib.AsyncExitStack() as afterwards:
            await afterwards.enter_async_context(migrator.listening(guest_id, self._carry))
            afterwards.callback(self.hypervisor.subscribe(self._on_event))
            afterwards.callback(self.tunnel.start(self._steer()).cancel)
            for note in await self.tunnel.run(migrator.send(guest_id, paths, mirrored)):
                self.task.log(note)
        if await migrator.has_stayed(guest_id):  # libvirt reports success also where it could not end the machine
            raise TaskFailed("libvirt did not stop the VM on this node.")

    def _carry(self, channel: Channel, line: Line) -> None:
        ticket = self.tunnel.offer(line, counted=channel != "control")
        self.tunnel.start(self._call(Connect(self.found.guest_id, self.task.upid, ticket, channel)))

    def _on_event(self, happening: RunEvent) -> None:
        if (happening.guest_id, happening.run) == (self.found.guest_id, Run.PAUSED):
            self.paused_s = self.paused_s or time.monotonic()

    async def _steer(self) -> None:
        """Report progress, and allow more downtime if the migration does not converge."""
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
            with contextlib.suppress(Busy, NotFound, TaskFailed):  # it is finishing, and `send` reports the outcome
                progress = await migrator.progress(guest_id) or progress
                if allowed_s != (allowed_s := allowed_pause_s(wanted_s, progress.rounds)):
                    await migrator.allow_pause(guest_id, allowed_s)
                    self.task.log(f"The VM changes its memory quickly. Allowed downtime is now {allowed_s:g} s.")
        raise TaskFailed("The VM changes its memory faster than it can be sent. Pause it and retry.")
