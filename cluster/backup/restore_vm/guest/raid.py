"""Assembles Linux software RAID through sysfs. mdadm is not used, because its package changes how a node boots."""

from __future__ import annotations

import contextlib
import os

from cluster.backup.restore_vm.guest.system import Device, number_of, partitions, run, write

MEMBER = "linux_raid_member"


def assemble(disks: dict[str, dict[str, Device]]) -> dict[str, dict[str, Device]]:
    """Replaces each member with its array, or with the array's partitions."""
    arrays: dict[Device, dict[str, Device]] = {}
    members = [each for devices in disks.values() for each in devices.values() if each.type == MEMBER]
    for number, group in enumerate(_groups(members)):
        try:
            arrays |= dict.fromkeys(group, _start(f"md{number}", group))
        except OSError:
            for each in group:
                each.warning = "incomplete"
    return {key: _replace(devices, arrays) for key, devices in disks.items()}


def _groups(members: list[Device]) -> list[list[Device]]:
    """If a member has been cloned, it is unknown which ones belong together. Only mirrors can then be read."""
    groups = []
    for uuid in sorted({each.uuid for each in members}):
        group = [each for each in members if each.uuid == uuid]
        has_clones = len({each.member_uuid or each.path for each in group}) < len(group)
        groups += [[each] for each in group] if has_clones else [group]
    return groups


def _start(name: str, members: list[Device]) -> dict[str, Device]:
    """The kernel leaves out members that are out of date."""
    run("modprobe", "md-mod")
    write("/sys/module/md_mod/parameters/new_array", name)
    folder = f"/sys/block/{name}/md"
    write(f"{folder}/metadata_version", ".".join(members[0].version.split(".")[:2]))
    for each in members:
        with contextlib.suppress(OSError):  # the array may do without a damaged member
            write(f"{folder}/new_dev", number_of(each.path))
    write(f"{folder}/array_state", "read-auto")
    if os.path.exists(action := f"{folder}/sync_action"):
        write(action, "frozen")  # a resync would fill the overlays
    return partitions(name)


def _replace(devices: dict[str, Device], arrays: dict[Device, dict[str, Device]]) -> dict[str, Device]:
    if devices.get("disk") in arrays:
        return arrays[devices["disk"]]
    return {
        name if part == "disk" else f"{name}p{part}": each
        for name, device in devices.items()
        for part, each in arrays.get(device, {"disk": device}).items()
    }
