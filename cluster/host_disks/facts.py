"""Collects the facts about this host's disks, from sysfs, udev and the storage tools."""

from __future__ import annotations

import asyncio
import contextlib
import json
import os
import re
import shutil
from collections.abc import Mapping
from dataclasses import replace
from pathlib import Path
from typing import TypeVar

from cluster.control.disk_requests import Smart
from cluster.errors import Unavailable
from cluster.host_disks import inventory, smart, usage
from cluster.host_disks.inventory import Device, Facts
from cluster.process.base import SYSTEM_ENVIRONMENT, SYSTEM_PATH, require_program
from cluster.process.pool import ProcessPool
from cluster.storage import fstab, mount_table
from cluster.storage.scanning import Scanner

T = TypeVar("T")
BLOCK, UDEV = Path("/sys/block"), Path("/run/udev/data")
SMART_S, SMART_AT_ONCE = 10.0, 8
_FILES = ("size", "dev", "diskseq", "ro", "serial", "hidden", "queue/rotational", "device/vendor", "device/model")


def is_installed(program: str) -> bool:
    return shutil.which(program, path=SYSTEM_PATH) is not None


def mount_units() -> dict[str, str]:
    return {str(each): _text(each) for each in fstab.UNITS.glob("*.mount")}


class Collector:
    def __init__(self) -> None:
        self.scanner, self._smart = Scanner(), ProcessPool(SMART_AT_ONCE)

    async def facts(self, guest_paths: Mapping[str, int]) -> Facts:
        """`guest_paths` are the devices that guests name. Raises Unavailable rather than report a disk as unused."""
        scanner, groups, osds, pools = self.scanner, {}, {}, {}
        if is_installed("pvs"):
            groups = {row["pv_name"]: row["vg_name"] for row in await scanner.lvm_report("pvs", "pv_name,vg_name")}
            osds = (
                inventory.osds_by_device(await scanner.lvm_report("lvs", "devices,lv_name,lv_tags")) if groups else {}
            )
        if is_installed("zpool") and await asyncio.to_thread(os.path.exists, "/sys/module/zfs"):
            pools = inventory.zfs_members(await scanner.run("zpool", "list", "-HPLv"))
        listed = json.loads(await scanner.run("lsblk", "--json", "--list", "--output", "PATH,PARTTYPE,FSTYPE"))
        types = {each["path"]: (each["parttype"] or "", each["fstype"] or "") for each in listed["blockdevices"]}
        mounted = {
            each.source: each.place for each in reversed(mount_table.current()) if each.source.startswith("/dev/")
        }
        found, mounts = await asyncio.to_thread(lambda: (usage_facts(_disks(), guest_paths), _resolved(mounted)))
        return replace(found, groups=groups, pools=pools, mounts=mounts, types=types, osds=osds)

    async def smart(self, path: str) -> Smart:
        """A disk in standby is not woken. The exit status is a mask of findings, and no sign of failure."""
        require_program("smartctl", SYSTEM_PATH)
        words = ("--health", "--attributes", "--format=brief", "--log=ssd", "--nocheck=standby", path)
        ran = await self._smart.run("smartctl", *words, timeout_s=SMART_S, environment=SYSTEM_ENVIRONMENT)
        return smart.read(ran.text)

    async def smart_of_all(self, facts: Facts) -> dict[str, Smart]:
        async def one(path: str) -> Smart:
            with contextlib.suppress(Unavailable):
                return await self.smart(path)
            return {"health": "UNKNOWN"}

        paths = [each.path for each in facts.disks]
        return dict(zip(paths, await asyncio.gather(*map(one, paths)), strict=True))


def usage_facts(disks: list[Device], guest_paths: Mapping[str, int]) -> Facts:
    """The facts that need no storage tool. Blocking."""
    return Facts(disks, guests=_resolved(guest_paths), users=usage.users_of(disks))


def _resolved(by_path: Mapping[str, T]) -> dict[str, T]:
    return {os.path.realpath(path): value for path, value in by_path.items()}


def _disks() -> list[Device]:
    names = sorted((each for each in BLOCK.iterdir() if inventory.DISK_NAME.fullmatch(each.name)), key=_natural)
    return [
        each
        for each in map(read_device, names)
        if each.files.get("size", "0") != "0" and each.files.get("hidden") != "1"
    ]


def _natural(path: Path) -> tuple[str, int, str]:
    return path.name[:2], len(path.name), path.name


def read_device(directory: Path) -> Device:
    files = {name: text for name in _FILES if (text := _text(directory / name).strip())}
    return Device(
        name=directory.name,
        files=files,
        udev=inventory.udev_properties(_text(UDEV / f"b{files.get('dev')}")),
        holders=[each.name for each in directory.glob("holders/*")],
        partitions=[
            read_device(each.parent)
            for each in sorted(directory.glob("*/partition"), key=lambda each: _natural(each.parent))
        ],
        is_remote=_is_remote(directory),
    )


def _is_remote(directory: Path) -> bool:
    """With native multipathing, an NVMe disk belongs to a subsystem, which links to its controllers."""
    places = (directory, *directory.glob("device/nvme[0-9]*"))
    return any(re.search(r"/(session\d+|rport-[^/]+|nvme-fabrics)/", os.path.realpath(each)) for each in places)


def _text(path: Path) -> str:
    try:
        return path.read_text(errors="replace")
    except OSError:
        return ""
