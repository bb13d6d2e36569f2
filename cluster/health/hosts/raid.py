"""The host check of Linux software RAID, such as the installer's mirror."""

from __future__ import annotations

import re

from cluster.health.hosts.facts import RaidArray
from cluster.health.hosts.findings import HostFinding, passed, warning
from cluster.message import Message


def parse_mdstat(text: str) -> tuple[RaidArray, ...]:
    """Without inactive arrays, and levels that have no redundancy."""
    found = []
    for name, head, details in re.findall(r"(?m)^(md\S+) : (.*)((?:\n[ \t]+\S.*)*)", text):
        members = sorted(re.findall(r"(\S+)\[\d+\](\S*)", head))
        counts, recovery = re.search(r"\[(\d+)/(\d+)\]", details), re.search(r"recovery *= *([\d.]*)", details)
        if counts:
            intact = tuple(each for each, flags in members if "(F)" not in flags)
            progress = (recovery[1] or "0") if recovery else ""
            found.append(RaidArray(f"/dev/{name}", int(counts[1]), int(counts[2]), intact, progress))
    return tuple(found)


def describe(name: str, array: RaidArray) -> str:
    if not array.is_degraded:
        return Message("The RAID array {device} on {name} has all its disks.", device=array.device, name=name)
    return Message(
        "The RAID array {device} on {name} is degraded, with {working} of {disks} disks in sync.",
        device=array.device,
        name=name,
        working=array.working,
        disks=array.disks,
    )


def check_array(name: str, array: RaidArray) -> HostFinding:
    if not array.is_degraded:
        return passed("raid", name, describe(name, array))
    if array.recovery:
        advice = Message("Wait for the rebuild, which is at {percent} %.", percent=array.recovery)
    else:
        advice = Message(
            "Replace the failed disk, and add the new one with mdadm. Still working: {members}.",
            members=", ".join(array.members),
        )
    why = Message("If another disk fails, the data on the array may be lost.")
    return warning("raid", name, describe(name, array), why=why, advice=advice)
