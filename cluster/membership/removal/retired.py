"""Reads the records of installations that were retired for a replacement."""

from __future__ import annotations

from cluster.membership.host import Host
from cluster.membership.removal import tombstone
from cluster.membership.removal.tombstone import Tombstone


async def tombstones(host: Host) -> list[Tombstone]:
    paths = [path for path in await host.store_paths() if path.startswith(f"{tombstone.ROOT}/")]
    stored = [await host.store_read(path) for path in paths if path.endswith("/stone.json") and path.count("/") == 3]
    return [tombstone.read(each.data) for each in stored if each]


async def retired_ids(host: Host) -> set[int]:
    return {node_id for stone in await tombstones(host) for node_id in stone.retired}


async def predecessor(host: Host, name: str) -> Tombstone | None:
    """For a name that is not listed: the retired installation whose directory awaits a successor."""
    stored, folder = await host.store_read(tombstone.stone_path(name)), f"nodes/{name}/"
    if stored is None or not (stone := tombstone.read(stored.data)).is_retired:
        return None
    return stone if any(path.startswith(folder) for path in await host.store_paths()) else None
