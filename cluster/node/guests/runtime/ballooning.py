"""Resize the balloons of this node's VMs as the host's memory use changes."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable

from cluster.errors import QuireError
from cluster.guests.ballooning import Balloon, balloon_of, next_sizes
from cluster.hypervisor.base import Hypervisor, Run, Usage
from cluster.node.guests.config.files import GuestFiles
from cluster.node.host import node_config
from cluster.node.host.memory import read_memory

ROUND_S = 10.0

log = logging.getLogger(__name__)


def host_memory() -> tuple[int, int]:
    """Total and available bytes."""
    memory = read_memory()
    return memory.total, memory.available


class Ballooning:
    def __init__(
        self, files: GuestFiles, hypervisor: Hypervisor, memory: Callable[[], tuple[int, int]] = host_memory
    ) -> None:
        self._files, self._hypervisor, self._memory = files, hypervisor, memory

    async def watch(self) -> None:
        """Runs until cancelled."""
        while True:
            await asyncio.sleep(ROUND_S)
            try:
                await self.adjust()
            except QuireError as error:  # the status of the node already reports a libvirt that is down
                log.debug("ballooning skipped: %s", error.message)

    async def adjust(self) -> None:
        """Run one round."""
        balloons = self._balloons(await self._hypervisor.usage())
        config = self._files.read(node_config.path_of(self._files.node))
        target_use = node_config.number(config, node_config.BALLOONING_TARGET) / 100
        for guest_id, size in next_sizes(balloons, *self._memory(), target_use).items():
            try:
                await self._hypervisor.set_balloon(guest_id, size)
            except QuireError as error:
                log.warning("cannot resize the balloon of VM %d: %s", guest_id, error.message)

    def _balloons(self, usages: list[Usage]) -> list[Balloon]:
        """Only a guest that reports its memory use has a balloon driver. Adopted VMs keep their own settings."""
        responsive = [each for each in usages if each.run is Run.RUNNING and each.memory_guest and each.balloon_size]
        if not responsive:
            return []
        managed = {each.guest_id for each in responsive if self._files.is_here(each.guest_id)}
        managed.difference_update(self._files.adopted())
        return [
            balloon_of(each.guest_id, values, each.balloon_size, each.balloon_max)
            for each in responsive
            if each.guest_id in managed and (values := self._files.settings(each.guest_id)).get("lock") != "migrate"
        ]
