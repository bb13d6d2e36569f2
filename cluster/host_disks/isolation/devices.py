"""Reads the block devices from sysfs and udev's database. It reads no disk, so a dead storage does not block it."""

from __future__ import annotations

import contextlib
import errno
import os
from collections.abc import Iterable, Mapping
from pathlib import Path

from cluster.host_disks.inventory import udev_properties
from cluster.host_disks.isolation import references
from cluster.host_disks.isolation.blocks import Block, Kind
from cluster.host_disks.isolation.rules import is_guest_volume
from cluster.storage import fstab, mount_table


class Devices:
    def __init__(self, root: Path) -> None:
        self._root, self.sysfs = root, root / "sys/class/block"

    def blocks(self) -> dict[str, Block]:
        places: dict[str, list[str]] = {}
        for each in mount_table.mounts(text_of(self._root / "proc/self/mountinfo")):
            # Btrfs reports a device number of its own, and the root file system may have no source.
            for key in {each.device, self.name_of(each.source)}:
                places.setdefault(key, []).append(each.place)
        swaps = {self.name_of(line.partition(" ")[0]) for line in text_of(self._root / "proc/swaps").splitlines()}
        return {name: self._block(name, places, swaps) for name in _names_in(self.sysfs)}

    def exclusive(self, blocks: Mapping[str, Block], wanted: Iterable[Block]) -> set[str]:
        """Those that ZFS, Ceph or a mount in another namespace has opened exclusively."""
        found = set()
        for block in wanted:
            # An exclusive user of the disk extends to its partitions, and the other way round.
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

    def references(self) -> list[references.Reference]:
        units = [each for kind in ("mount", "swap") for each in self._root.glob(f"etc/systemd/system/*.{kind}")]
        files = (self._root / "etc/fstab", self._root / "etc/crypttab", *units)
        return references.parse({f"/{each.relative_to(self._root)}": text_of(each) for each in files})

    def imported_pools(self) -> set[str]:
        return set(_names_in(self._root / "proc/spl/kstat/zfs"))

    def has_osds(self) -> bool:
        """An OSD's directory remains while it is stopped. cephadm uses the second pattern."""
        return any(any(self._root.glob(f"var/lib/ceph/{each}")) for each in ("osd/*", "*/osd.*"))

    def boot(self) -> str:
        return text_of(self._root / "proc/sys/kernel/random/boot_id")

    def opened_by(self, pid_file: Path) -> set[str]:
        """QEMU has its own /dev, with the same kernel names."""
        found = set()
        if (pid := text_of(pid_file)).isdecimal():
            for each in _names_in(directory := self._root / "proc" / pid / "fd"):
                with contextlib.suppress(OSError):  # closed meanwhile
                    if (target := os.readlink(directory / each)).startswith("/dev/"):
                        found.add(target.removeprefix("/dev/"))
        return found

    def is_bcache_member(self, block: Block) -> bool:
        """A member whose partner is missing is open exclusively, but has no holder."""
        return block.kind != "bcache" and (self.sysfs / block.name / "bcache").is_dir()

    def name_of(self, path: str) -> str:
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
            signature=udev.get("ID_FS_TYPE", ""),
            uuid=udev.get("ID_FS_UUID", ""),
            member_uuid=udev.get("ID_FS_UUID_SUB", ""),
            label=udev.get("ID_FS_LABEL", ""),
            sequence=text_of((directory.resolve().parent if is_partition else directory) / "diskseq"),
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
