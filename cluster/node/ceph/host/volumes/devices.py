"""The device-mapper devices of an OSD. They remain in the kernel when their disk is gone and LVM lists nothing."""

from __future__ import annotations

from pathlib import Path

from cluster.errors import TaskFailed, Unavailable
from cluster.host_disks.commands import GIB, MIB
from cluster.host_disks.facts import BLOCK
from cluster.node.ceph.host.programs import run
from cluster.node.ceph.host.volumes.lvm import ROLES, Lvm, volume_name
from cluster.node.host.files import text_of

IO_S = 60.0
# Offsets and lengths. The first covers a LUKS header. Ceph 19 keeps copies of BlueStore's label at the others.
_LABELS = ((0, 16 * MIB), *((each * GIB, MIB) for each in (1, 10, 100, 1000)))


def mappings(uuid: str, lvm: Lvm) -> list[Path]:
    """The OSD's active logical volumes, in sysfs."""
    names = tuple(volume_name(role, uuid).replace("-", "--") for role in ROLES)
    ids = tuple(each.details.lv_uuid.replace("-", "") for each in lvm.of_osd(uuid))
    return [
        each for each in BLOCK.glob("dm-*") if _read(each, "name").endswith(names) or _read(each, "uuid").endswith(ids)
    ]


async def close_encryption(mapping: Path) -> None:
    for holder in list(mapping.glob("holders/*")):
        if _read(holder, "uuid").startswith("CRYPT-"):
            await deactivate(holder)


async def deactivate(mapping: Path) -> None:
    """Fails if the device is open."""
    await run("dmsetup", "remove", "--retry", "--", _read(mapping, "name"))


async def erase_labels(path: str, size: int) -> None:
    for offset, length in _LABELS:
        if offset + length <= size:
            place = ("bs=1M", f"seek={offset // MIB}", f"count={length // MIB}")
            await run("dd", "if=/dev/zero", f"of={path}", *place, "conv=nocreat,fsync", "status=none", timeout_s=IO_S)


async def is_readable(path: Path) -> bool:
    try:
        await run("dd", f"if={path}", "of=/dev/null", "bs=4096", "count=1", "iflag=direct", timeout_s=IO_S)
    except (TaskFailed, Unavailable):
        return False
    return True


def _read(mapping: Path, name: str) -> str:
    return text_of(mapping / "dm" / name).strip()
