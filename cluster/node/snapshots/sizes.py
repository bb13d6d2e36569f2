"""Measures the snapshots of this node's guests on request, in the background, because a storage may be slow."""

from __future__ import annotations

import asyncio
import contextlib
import time
from collections.abc import Collection
from dataclasses import dataclass

from cluster.deadline import wait_for_event
from cluster.errors import QuireError
from cluster.guests import snapshots
from cluster.guests.config import GuestConfig
from cluster.guests.keys import Kind
from cluster.guests.volume_ids import on_pool
from cluster.node.guests.config.files import GuestFiles, path_of
from cluster.node.lifecycle import NodeService
from cluster.node.storage.volumes import NodeVolumes

FRESH_S, WAIT_S = 300.0, 0.5


@dataclass(frozen=True, slots=True)
class _Measured:
    config: bytes | None
    at_s: float
    sizes: dict[str, int]


class SnapshotSizes(NodeService):
    def __init__(self, files: GuestFiles, volumes: NodeVolumes) -> None:
        self._files, self._volumes = files, volumes
        self._measured: dict[int, _Measured] = {}
        self._wanted: set[int] = set()
        self._requested, self._idle = asyncio.Event(), asyncio.Event()

    async def of(self, guest_ids: Collection[int]) -> dict[int, dict[str, int]]:
        """Bytes by guest ID and snapshot name. Omits the guests that are still being measured."""
        self._measured = {
            guest_id: each
            for guest_id, each in self._measured.items()
            if each.config == self._config(guest_id) and time.monotonic() - each.at_s < FRESH_S
        }
        if new := set(guest_ids) - self._measured.keys() - self._wanted:
            self._wanted |= new
            self._idle.clear()
            self._requested.set()
            await wait_for_event(self._idle, WAIT_S)
        return {guest_id: self._measured[guest_id].sizes for guest_id in guest_ids if guest_id in self._measured}

    async def watch(self) -> None:
        while await self._requested.wait():
            while self._wanted:
                guest_id, config, sizes = min(self._wanted), None, {}
                with contextlib.suppress(QuireError):  # the sizes stay unknown
                    config = self._config(guest_id)
                    sizes = await self._measure(self._files.here(guest_id).config)
                self._measured[guest_id] = _Measured(config, time.monotonic(), sizes)
                self._wanted.remove(guest_id)
            self._requested.clear()
            self._idle.set()

    def _config(self, guest_id: int) -> bytes | None:
        return self._files.read(path_of(self._files.node, self._files.kind(guest_id) or Kind.MACHINE, guest_id))

    async def _measure(self, config: GuestConfig) -> dict[str, int]:
        sizes, by_volume = {}, dict[str, dict[str, int]]()
        for name, values in config.snapshots.items():
            disks = {volume for _, volume in snapshots.internal_disks(config, values)}
            copies = {each for each in disks if config.kind is Kind.CONTAINER and not on_pool(each)}
            for volume in disks - copies - by_volume.keys():
                storage, _, file = volume.partition(":")
                by_volume[volume] = await self._volumes.look(storage, "snapshot_sizes", name=file)
            if "snapstate" not in values and all(name in by_volume[each] for each in disks - copies):
                sizes[name] = sum(by_volume[each][name] for each in disks - copies)
                for volume in copies | {values[key] for key in snapshots.STATE_KEYS if key in values}:
                    storage, _, file = volume.partition(":")
                    sizes[name] += (await self._volumes.look(storage, "look", name=file))["used"]
        return sizes
