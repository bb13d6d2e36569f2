"""Reads the records of installations that were retired for a replacement."""

from __future__ import annotations

import logging

from msgspec.structs import replace

from cluster.errors import Unavailable
from cluster.membership.host import Host
from cluster.membership.references import own_paths
from cluster.membership.removal import tombstone
from cluster.membership.removal.tombstone import Tombstone

log = logging.getLogger(__name__)


async def tombstones(host: Host) -> list[Tombstone]:
    """Skips damaged records, which must not block joins and removals."""
    stones = []
    for path in await host.store_paths(tombstone.ROOT):
        if path.endswith("/stone.json") and path.count("/") == 3 and (stored := await host.store_read(path)):
            try:
                stones.append(tombstone.read(stored.data))
            except Unavailable:
                log.warning("%s is damaged and was skipped.", path)
    return stones


async def retired_ids(host: Host) -> set[int]:
    return {node_id for stone in await tombstones(host) for node_id in stone.retired}


async def with_earlier(host: Host, stone: Tombstone) -> Tombstone:
    """A new tombstone overwrites the previous one of its name, so it must take over the retired installations."""
    return replace(
        stone, earlier=next((each.retired for each in await tombstones(host) if each.name == stone.name), {})
    )


async def predecessor(host: Host, name: str) -> Tombstone | None:
    """For a name that is not listed: the retired installation whose directory awaits a successor."""
    stored = await host.store_read(tombstone.stone_path(name))
    if stored is None or not own_paths(await host.store_paths(), name):
        return None
    return stone if (stone := tombstone.read(stored.data)).is_retired else None
