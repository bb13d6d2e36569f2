"""Reads the block devices from sysfs and udev's database. It reads no disk, so a dead storage does not block it."""

from __future__ import annotations

import errno
import os
from collections.abc import Iterable, Iterator, Mapping
from pathlib import Path

from cluster.host_disks.inventory import udev_properties
from cluster.host_disks.isolation import controllers
from cluster.host_disks.isolation.plan import Block, Kind
from cluster.host_disks.isolation.rules import is_guest_volume
from cluster.storage import fstab, mount_table


class Devices:
    def __init__(self, root: Path) -> None:
        self._root, self.sysfs = root, root / "sys/class/block"

    def blocks(self) -> dict[str, Block]:
        places: dict[str, list[str]] = {}
        for each in mount_table.mounts(text_of(self._root / "proc/self/mountinfo")):
            # Btrfs reports a device number of its own, and the root file system may have no source.
            for key in {each.device, self._name_of(each.source)}:
                places.setdefault(key, []).append(each.place)
        swaps = {self._name_of(line.partition(" ")[0]) for line in text_of(self._root / "proc/swaps").splitlines()}
        return {name: self._block(name, places, swaps) for name in _names_in(self.sysfs)}

    def claimed(self, blocks: Mapping[str, Block], wanted: Iterable[Block]) -> set[str]:
        """Those that ZFS, Ceph or a mount in another namespace has opened exclusively."""
        found = set()
        for block in wanted:
            # A claim of the disk extends to its partitions, and the other way round.
            near = [blocks[each] for each in (block.name, block.disk, *block.partitions) if each in blocks]
            if any(each.holders or self.is_bcache_member(each) for each in near):
                continue
            try:
                os.close(os.open(self._root / "dev" / block.name, os.O_RDONLY | os.O_EXCL | os.O_NONBLOCK))
            except OSError as error:
                if error.errno == errno.EBUSY:
                    found.add(block.name)
        return found

    def boot_mounts(self, places: Iterable[str]) -> set[str]:
        listed = {"/", *(each.mount_point for each in fstab.parse(text_of(self._root / "etc/fstab")))}
        units = self._root / fstab.UNITS.relative_to("/")
        return {each for each in places if each in listed or os.path.exists(units / fstab.unit_file(each).name)}

    def is_bcache_member(self, block: Block) -> bool:
        """A member whose partner is missing is claimed, but has no holder."""
        return block.kind != "bcache" and (self.sysfs / block.name / "bcache").is_dir()

    def _name_of(self, path: str) -> str:
        return os.path.basename(os.path.realpath(self._root / path[1:])) if path.startswith("/dev/") else ""

    def _block(self, name: str, places: Mapping[str, list[str]], swaps: set[str]) -> Block:
        directory = self.sysfs / name
        number = text_of(directory / "dev")
        udev = udev_properties(text_of(self._root / f"run/udev/data/b{number}"))
        links = frozenset(each.removeprefix("/dev/") for each in udev["DEVLINKS"].split())
        is_partition = (directory / "partition").exists()
        return Block(
            name=name,
            links=links,
            kind="other" if is_partition else _kind(name, udev.get("DM_UUID", "")),
            volume="" if is_partition else _volume(directory, udev, links),
            group=udev.get("DM_VG_NAME", ""),
            disk=directory.resolve().parent.name if is_partition else "",
            partitions=[each for each in _names_in(directory) if each.startswith(name)],
            holders=_names_in(directory / "holders"),
            members=_names_in(directory / "slaves"),
            is_hidden=udev.get("QUIRE_GUEST_DISK") == "1",
            mount_points=sorted({*places.get(number, ()), *places.get(name, ())}),
            is_swap=name in swaps,
            controllers=frozenset(() if is_partition else _controllers(directory)),
        )


def _kind(name: str, mapper_uuid: str) -> Kind:
    if name.startswith("md"):
        return "md"
    if name.startswith("bcache"):
        return "bcache"
    if mapper_uuid.startswith("mpath-"):
        return "multipath"
    return "mapped" if mapper_uuid.startswith(("LVM-", "part")) else "other"


def _volume(directory: Path, udev: Mapping[str, str], links: Iterable[str]) -> str:
    """As the rules find it. The data volume of a thin pool also has a name here."""
    name = udev.get("DM_LV_NAME", "")
    if name and not udev.get("DM_LV_LAYER"):
        is_internal = udev.get("DM_UDEV_DISABLE_SUBSYSTEM_RULES_FLAG") == "1"
        return "" if is_internal and is_guest_volume(name) else name
    if directory.name.startswith("rbd"):
        return text_of(directory / "device/name")
    if directory.name.startswith("loop") and text_of(directory / "loop/partscan") == "0":
        return os.path.basename(text_of(directory / "loop/backing_file"))
    return next((os.path.basename(each) for each in links if each.startswith("zvol/")), "")


def _controllers(directory: Path) -> Iterator[str]:
    """With native multipathing, an NVMe disk belongs to a subsystem, which links to its controllers."""
    for place in (each.resolve() for each in (directory, *directory.glob("device/nvme[0-9]*"))):
        yield from controllers.of_pci_path(str(place))
        if "/usb" in str(place) and (
            usb := next((each for each in place.parents if (each / "idVendor").exists()), None)
        ):
            yield from controllers.of_usb_device(f"{text_of(usb / 'idVendor')}:{text_of(usb / 'idProduct')}", usb.name)


def _names_in(directory: Path) -> list[str]:
    try:
        return sorted(os.listdir(directory))
    except OSError:  # the device has just been removed
        return []


def text_of(path: Path) -> str:
    try:
        return path.read_text(errors="replace").strip()
    except OSError:
        return ""
