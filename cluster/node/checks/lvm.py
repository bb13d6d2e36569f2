"""Finds the storages whose guest disks the host's LVM scans."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Sequence
from pathlib import Path

from cluster.formats.lvm_filter import GUEST_LINKS, hides
from cluster.storage.definition import Storage

DEVICES_FILE = "etc/lvm/devices/system.devices"  # if it is in use, LVM scans only the devices in it


async def scanned_storages(
    storages: Sequence[Storage], root: Path, output: Callable[..., Awaitable[str | None]]
) -> tuple[str, ...]:
    """`output` runs a command. It returns None if that fails, as on a host without LVM."""
    examples = {each.name: names for each in storages if (names := _device_names(each))}
    settings = await output("lvmconfig", "--typeconfig", "full", "devices") if examples else None
    if settings is None or ("use_devicesfile=1" in settings and (root / DEVICES_FILE).exists()):
        return ()
    return tuple(storage for storage, names in examples.items() if not hides(settings, names))


def _device_names(storage: Storage) -> tuple[str, ...]:
    """Those that a VM's physical volume would have on the host."""
    if storage.disabled or "images" not in storage.content:
        return ()
    volume = f"{storage.properties.get('pool', 'rbd')}/vm-100-disk-0"
    if storage.kind == "zfspool":
        return "/dev/zd0", f"/dev/zvol/{volume}", f"{GUEST_LINKS}/zd0"
    if storage.kind == "rbd" and (storage.is_on("krbd") or storage.properties.get("namespace")):
        return "/dev/rbd0", f"/dev/rbd/{volume}", f"{GUEST_LINKS}/rbd0"
    return ()
