"""Finds the disks that are named after a guest although nothing refers to them."""

from __future__ import annotations

from collections.abc import Callable, Iterable

from cluster.errors import QuireError
from cluster.guests.cloud_init import is_disc
from cluster.guests.drives import is_memory
from cluster.guests.keys import Kind
from cluster.node.guests.disks import Disks
from cluster.node.guests.ownership import Ownership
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
    return sizes


def unreferenced_disks(ownership: Ownership, volumes: Iterable[str]) -> list[str]:
    """Those that can become unused disks, which excludes saved RAM and cloud-init drives."""
    disks = [each for each in volumes if not is_memory(each) and not is_disc(each)]
    return ownership.distinct(sorted(ownership.unreferenced(disks))) if disks else []
