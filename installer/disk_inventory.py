"""Reads what a disk holds, without mounting, assembling or activating anything."""

from __future__ import annotations

import json
import re
from dataclasses import replace
from pathlib import Path

from cluster.errors import Unavailable
from cluster.first_boot import identity
from cluster.host_disks import facts, inventory, usage
from installer import programs
from installer.model import Disk, Region

_TABLES = {"gpt", "PMBR", "dos"}
_FAILURES = (Unavailable, OSError, ValueError)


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
        table = json.loads(programs.run("sfdisk", "--json", path))["partitiontable"] if partitioned else {}
    except _FAILURES as error:
        return (replace(whole, error=str(error)),)
    partitions = [
        replace(_probe(each["node"])[0], partition_type=each["type"].lower(), name=each.get("name", ""))
        for each in table.get("partitions", ())
    ]
    return (whole, *partitions) if whole.signatures or whole.error else tuple(partitions)


def _probe(path: str) -> tuple[Region, bool]:
    """Also returns whether it has a partition table. Unlike blkid, wipefs lists signatures that conflict."""
    try:
        with open(path, "rb") as device:
            device.read(4096)  # wipefs would report an unreadable disk as empty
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
    columns = ("--noheadings", "--separator=|", "--options=vg_name,vg_tags,lv_tags")
    report = programs.run("pvs", "--readonly", *everything, "--devices", path, *columns)
    segments = [line.strip().split("|") for line in report.splitlines()]
    group, group_tags, _ = segments[0] if segments else ("", "", "")
    tags = tuple(tag for *_, listed in segments for tag in listed.split(",") if tag)
    return replace(region, group=group, uuid=identity.from_tags(group_tags) or region.uuid, volume_tags=tags)


def _read_group_in_array(region: Region, member: str) -> Region:
    """Assembling the array would write to it, so read the member's data through a loop device."""
    offset = re.search(r"Data Offset : (\d+) sectors", programs.run("mdadm", "--examine", member))
    if not offset:
        return region
    start = f"--offset={int(offset[1]) * inventory.SECTOR}"
    loop = programs.run("losetup", "--find", "--show", "--read-only", start, member).strip()
    try:
        return _read_group(region, loop)
    finally:
        programs.run("losetup", "--detach", loop)


def _number(file: Path) -> int:
    return int(file.read_text())
