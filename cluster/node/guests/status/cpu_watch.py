"""Finds the cluster's HA VMs whose CPU this node cannot provide, so that HA places them elsewhere."""

from __future__ import annotations

import asyncio
import logging
import time
from collections.abc import Callable
from functools import lru_cache

from cluster.errors import QuireError
from cluster.guests.config import parse
from cluster.guests.cpu import custom_models
from cluster.guests.keys import Kind
from cluster.guests.required_cpu import RequiredCpu, at_next_start
from cluster.hypervisor.base import Abilities, Hypervisor
from cluster.node.guests.config.files import GuestFiles, path_of
from cluster.node.status.schedule import BEAT_S, until_beat_s

KEEP_S = 600.0  # an update of QEMU can change a result
KEEP_REFUSAL_S = 30.0  # it blocks a failover, and may come from a temporary error
BATCH = 50

log = logging.getLogger(__name__)


class CpuWatch:
    def __init__(
        self,
        files: GuestFiles,
        hypervisor: Hypervisor,
        is_protected: Callable[[int], bool],
        publish: Callable[[tuple[int, ...]], None],
    ) -> None:
        self._files, self._hypervisor, self._is_protected, self._publish = files, hypervisor, is_protected, publish
        self._refusals: dict[str, tuple[str, float]] = {}  # each with the time of its check
        self._valid_for: tuple[Abilities, float] | None = None

    async def watch(self, is_ready: Callable[[], bool]) -> None:
        while True:
            await asyncio.sleep(until_beat_s(BEAT_S, time.time()))
            try:
                if is_ready() and self._hypervisor.opens_disks:
                    self._publish(await self.unsupported())
            except QuireError as error:  # the node already reports that libvirt is down
                log.debug("Cannot check the CPUs of HA guests: %s", error.message)

    async def unsupported(self) -> tuple[int, ...]:
        guests = self._files.ids().items()
        vms = [(each, node) for each, (node, kind) in guests if kind is Kind.MACHINE and self._is_protected(each)]
        if not vms:
            return ()
        configs = [(each, self._files.read(path_of(node, Kind.MACHINE, each)) or b"") for each, node in vms]
        models, found = self._files.cpu_models(), []
        if (now := (await self._hypervisor.abilities(), time.monotonic() // KEEP_S)) != self._valid_for:
            self._refusals, self._valid_for = {}, now
        for count, (guest_id, config) in enumerate(configs, 1):
            if (cpu := _required(config, models)) and await self._refusal(cpu):
                found.append(guest_id)
            if not count % BATCH:
                await asyncio.sleep(0)
        return tuple(found)

    async def _refusal(self, cpu: RequiredCpu) -> str:
        reason, checked_s = self._refusals.get(key := cpu.key, (None, 0.0))
        if reason is None or (reason and time.monotonic() >= checked_s + KEEP_REFUSAL_S):
            reason = await self._hypervisor.cpus.refusal(cpu)
            self._refusals[key] = reason, time.monotonic()
        return reason


@lru_cache(maxsize=8192)
def _required(config: bytes, models: bytes) -> RequiredCpu | None:
    return at_next_start(parse(config), custom_models(models))
