"""Finds the disks that are named after a guest although nothing refers to them."""

from __future__ import annotations

import os
from collections import defaultdict
from collections.abc import Callable, Iterable

from cluster.errors import QuireError
from cluster.guests.cloud_init import is_disc
from cluster.guests.drives import is_memory
from cluster.guests.keys import Kind
from cluster.guests.volume_ids import is_partial, on_pool
from cluster.node.guests.volumes.disks import Disks
from cluster.node.guests.volumes.ownership import Ownership
from cluster.storage.definition import Storage

_CONTENT = {Kind.MACHINE: "images", Kind.CONTAINER: "rootdir"}
_FORMATS = {Kind.MACHINE: ("raw", "qcow2", "vmdk"), Kind.CONTAINER: ("raw", "subvol")}


async def volume_sizes(
    disks: Disks, storages: Iterable[Storage], kind: Kind, guest_id: int | None, log: Callable[[str], None]
) -> dict[str, int]:
    """The volumes of one guest, or of all. A storage that fails is logged and skipped."""
    sizes: dict[str, int] = {}
    for storage in (each.name for each in storages if _CONTENT[kind] in each.content and each.is_used):
        try:
            listed = await disks.on_storage(storage, "list", content="images", guest=guest_id)
            sizes |= {f"{storage}:{each['name']}": each["size"] for each in listed if each["format"] in _FORMATS[kind]}
        except QuireError as error:
            log(f"WARN: storage {storage} is skipped: {error.message}")
    linked = await _linked(disks, sizes, log)
    return {volume: size for volume, size in sizes.items() if volume not in linked}


async def _linked(disks: Disks, volumes: Iterable[str], log: Callable[[str], None]) -> set[str]:
    """Files that look unreferenced, but are in use or already listed through a symbolic link or a bind mount."""
    used, linked = disks.ownership.used_paths(), set()
    by_name = defaultdict[str, list[str]](list)
    for path in (each for each in used if each.startswith("/") and not each.startswith("/dev/")):
        name = os.path.basename(path)
        by_name[name if name.startswith(("vm-", "base-", "subvol-")) else ""].append(path)  # "": it may be any file
    for volume, path in disks.ownership.paths(volumes).items():
        if path in used or on_pool(volume):
            continue
        namesakes = by_name[os.path.basename(path)]
        try:
            if (others := [*namesakes, *by_name[""]]) and await disks.is_among(volume, others):
                linked.add(volume)
        except QuireError as error:
            log(f"WARN: {volume} is skipped: {error.message}")
            linked.add(volume)
        namesakes.append(path)
    return linked


def unreferenced_disks(ownership: Ownership, volumes: Iterable[str]) -> list[str]:
    """Those that can become unused disks, which excludes saved RAM, cloud-init drives and incomplete copies."""
    disks = [each for each in volumes if not (is_memory(each) or is_disc(each) or is_partial(each))]
    return ownership.distinct(sorted(ownership.unreferenced(disks))) if disks else []
