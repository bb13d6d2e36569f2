"""Reads this host's software RAID arrays, and reports the degraded ones as alert conditions."""

from __future__ import annotations

import asyncio
from pathlib import Path

from cluster.alerts.condition import Condition
from cluster.health.hosts.facts import RaidArray
from cluster.health.hosts.raid import describe, parse_mdstat
from cluster.node.host.files import text_of
from cluster.node.lifecycle import NodeService

INTERVAL_S = 10.0


def read_arrays(root: Path) -> tuple[RaidArray, ...]:
    return parse_mdstat(text_of(root / "proc/mdstat"))


class RaidWatch(NodeService):
    def __init__(self, name: str, root: Path) -> None:
        self._name, self._root = name, root
        self._arrays: tuple[RaidArray, ...] = ()

    async def watch(self) -> None:
        while True:
            self._arrays = await asyncio.to_thread(read_arrays, self._root)
            await asyncio.sleep(INTERVAL_S)

    def conditions(self) -> list[Condition]:
        name = self._name
        return [
            Condition(f"storage-health/{name}{each.device}", "storage-health", name, describe(name, each))
            for each in self._arrays
            if each.is_degraded
        ]
