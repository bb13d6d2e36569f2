"""Reads what a disk holds, without mounting, assembling or activating anything."""

from __future__ import annotations

import json
import os
import re
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path

from cluster.errors import Unavailable
from cluster.first_boot import identity
from cluster.host_disks import facts, inventory, usage
from installer import gpt, programs
from installer.model import BLUESTORE, DAMAGED_TABLE, Disk, Region

_TABLES = {"gpt", "PMBR", "dos"}
_FAILURES = (Unavailable, OSError, ValueError)
_TABLE_BYTES = 1 << 20  # at each end of a disk
_BLUESTORE_LABEL = b"bluestore block device"


def read_all(block: Path, answer_label: str) -> tuple[Disk, ...]:
    """`block` is /sys/block. Hidden devices are the single paths of an NVMe namespace."""
    found = [each for each in block.iterdir() if inventory.DISK_NAME.fullmatch(each.name)]
    found.sort(key=lambda each: (len(each.name), each.name))
    return tuple(read(each, answer_label) for each in found if _number(each / "size") and not _number(each / "hidden"))


def read(directory: Path, answer_label: str) -> Disk:
    device = facts.read_device(directory)
    # udev's database omits the kernel's own properties, and virtio disks have no short serial number.
    implied = {"DEVNAME": device.path, "DEVTYPE": "disk", "ID_SERIAL_SHORT": device.files.get("serial", "")}
    disk = Disk(
        name=device.name,
        size_mib=_number(directory / "size") * inventory.SECTOR >> 20,
        udev={key: value for key, value in implied.items() if value} | dict(device.udev),
        sector_bytes=_number(directory / "queue/logical_block_size"),
        remote=is_remote(directory),
        regions=_regions(device.path),
    )
    if errors := [each.error for each in disk.regions if each.error]:
        return replace(disk, obstacle=f"it cannot be read ({errors[0]})")
    try:
        busy = bool(usage.obstacle(device, inventory.Facts([device])))
    except _FAILURES as error:
        return replace(disk, obstacle=f"it cannot be read ({error})")
    obstacles = {
        "it is the installation medium": any(re.fullmatch("QUIRE_[0-9A-F]{8}", each.label) for each in disk.regions),
        "it holds the answer file": any(each.label.lower() == answer_label.lower() for each in disk.regions),
        "it is read-only": bool(_number(directory / "ro")),
        "it is in use": busy,
    }
    return replace(disk, obstacle=next((reason for reason, applies in obstacles.items() if applies), ""))


def is_remote(directory: Path) -> bool:
    """Fibre Channel, iSCSI, or NVMe over a fabric."""
    transports = [*directory.glob("device/transport"), *directory.glob("device/nvme*/transport")]
    on_fabric = any(each.read_text().strip() != "pcie" for each in transports)
    return on_fabric or bool(re.search(r"/(rport-[\d:-]+|session\d+)/", str(directory.resolve())))


def _regions(path: str) -> tuple[Region, ...]:
    whole, partitioned = _probe(path)
    try:
        partitions = _partitions(path) if partitioned else []
    except _FAILURES as error:
        return (replace(whole, error=str(error)),)
    return (whole, *partitions) if whole.signatures or whole.error else tuple(partitions)


def _partitions(path: str) -> list[Region]:
    try:
        table = json.loads(programs.run("sfdisk", "--json", path))["partitiontable"]
    except Unavailable as error:
        if "does not contain a recognized partition table" not in error.message:
            raise
        # sfdisk also reports an I/O error like this.
        _read_bytes(path, max(_size_bytes(path) - _TABLE_BYTES, 0), _TABLE_BYTES)
        return _rejected_table(path)
    found, sector_bytes = [], table["sectorsize"]
    for each in table.get("partitions", ()):
        kind, name = each["type"].lower(), each.get("name", "")
        if kind == gpt.PROTECTIVE_TYPE:  # sfdisk has rejected the GPT itself
            found += _rejected_table(path)
        elif os.path.exists(each["node"]):
            found.append(replace(_probe(each["node"])[0], partition_type=kind, name=name))
        else:
            start, size = each["start"] * sector_bytes, each["size"] * sector_bytes
            found.append(_hidden(path, gpt.Partition(start, size, kind, name)))
    return found


def _rejected_table(path: str) -> list[Region]:
    """The backup GPT does not count, because zeroing the start is the usual way to clear a disk."""
    partitions = gpt.partitions(_read_bytes(path, 0, _TABLE_BYTES))
    return [Region((DAMAGED_TABLE,)), *(_hidden(path, each) for each in partitions)]


def _hidden(disk: str, partition: gpt.Partition) -> Region:
    """A partition without a device, as on a member of a dissolved RAID set, may still hold protected data."""
    region, size = Region(), min(partition.size_bytes, _size_bytes(disk) - partition.start_bytes)
    if size > 0:
        with _loop_device(disk, f"--offset={partition.start_bytes}", f"--sizelimit={size}") as loop:
            region = _probe(loop)[0]
    return replace(region, partition_type=partition.type, name=partition.name, hidden=True)


def _probe(path: str) -> tuple[Region, bool]:
    """Also returns whether it has a partition table. Unlike blkid, wipefs lists signatures that conflict."""
    try:
        _read_bytes(path, 0, 4096)  # wipefs would report an unreadable disk as empty
        found = json.loads(programs.run("wipefs", "--no-act", "--json", path) or "{}").get("signatures", [])
    except _FAILURES as error:
        return Region(error=str(error)), False
    types = dict.fromkeys(each["type"] for each in found)
    label, uuid = (next((each[key] for each in found if each[key]), "") for key in ("label", "uuid"))
    region = Region(tuple(each for each in types if each not in _TABLES), label, uuid=uuid)
    return _with_group(region, path), bool(_TABLES & types.keys())


def _with_group(region: Region, path: str) -> Region:
    try:
        if "LVM2_member" in region.signatures:
            return _read_group(region, path)
        return _read_group_in_array(region, path) if "linux_raid_member" in region.signatures else region
    except _FAILURES as error:
        return replace(region, error=str(error))


def _read_group(region: Region, path: str) -> Region:
    everything = ("--foreign", "--shared", "--config", "devices { md_component_detection=0 }")
    fields = "vg_name,vg_tags,lv_name,lv_tags,pe_start,vg_extent_size,pvseg_start"
    columns = ("--noheadings", "--separator=|", "--units=b", "--nosuffix", f"--options={fields}")
    report = programs.run("pvs", "--readonly", *everything, "--devices", path, *columns)
    for line in (each for each in report.splitlines() if "|" in each):  # damaged metadata adds a notice
        group, group_tags, volume, volume_tags, data_start, extent_bytes, extent = line.strip().split("|")
        tags = (*region.volume_tags, *filter(None, volume_tags.split(",")))
        region = replace(region, group=group, uuid=identity.from_tags(group_tags) or region.uuid, volume_tags=tags)
        # An OSD in raw mode has no tags. Internal volumes, such as a thin pool's data, begin with a guest's blocks.
        if volume and not volume.startswith("["):
            start = int(data_start) + int(extent) * int(extent_bytes)
            if _read_bytes(path, start, len(_BLUESTORE_LABEL)) == _BLUESTORE_LABEL:
                region = replace(region, signatures=(*region.signatures, BLUESTORE))
    return region


def _read_group_in_array(region: Region, member: str) -> Region:
    """Assembling the array would write to it, so read the member's data through a loop device."""
    offset = re.search(r"Data Offset : (\d+) sectors", programs.run("mdadm", "--examine", member))
    if not offset:
        return region
    with _loop_device(member, f"--offset={int(offset[1]) * inventory.SECTOR}") as loop:
        return _read_group(region, loop)


@contextmanager
def _loop_device(path: str, *options: str) -> Iterator[str]:
    loop = programs.run("losetup", "--find", "--show", "--read-only", *options, path).strip()
    try:
        yield loop
    finally:
        programs.run("losetup", "--detach", loop)


def _read_bytes(path: str, offset: int, count: int) -> bytes:
    """Returns fewer bytes beyond the end of the device."""
    if offset >= _size_bytes(path):
        return b""
    with open(path, "rb") as device:
        device.seek(offset)
        return device.read(count)


def _size_bytes(path: str) -> int:
    with open(path, "rb") as device:
        return device.seek(0, os.SEEK_END)


def _number(file: Path) -> int:
    return int(file.read_text())
