"""Decides which guests may start on a node without quorum. Pure.

Such a node's configuration may be outdated, so a guest starts only if the other nodes cannot be running it.
"""

from __future__ import annotations

import math
from collections.abc import Collection
from dataclasses import dataclass

from cluster.formats.bounds import is_whole
from cluster.formats.key_values import before_comment, read_key_values
from cluster.guests.config import GuestConfig
from cluster.guests.firmware import TPM_DISK
from cluster.guests.keys import is_drive, is_mount
from cluster.guests.properties import is_true, parse_properties
from cluster.guests.volume_ids import is_iso, is_of_host, storage_of
from cluster.message import Message

BOOT_WAIT_OPTION, BOOT_WAIT_S = "onboot-quorum-wait", 60


@dataclass(frozen=True, slots=True)
class Guest:
    """`is_in_doubt`: a change that moves the guest or its disks is unfinished, or its outcome is unknown."""

    config: GuestConfig
    has_ha: bool
    has_replica: bool
    is_in_doubt: bool


def refusal(guest: Guest, local_storages: Collection[str], *, others_are_off: bool, failure: str = "") -> str:
    """Why the guest must wait for quorum, or "". `others_are_off` is the administrator's statement.

    `failure` is the cause and the fix if the node is read-only for another reason than missing votes."""
    values = guest.config.main
    if guest.has_ha:
        return Message("It is managed by HA.")
    if guest.is_in_doubt or values.get("lock") == "migrate":
        return Message("A migration or another change to it is unfinished.")
    if values.get("lock") == "suspended":
        return Message("It is hibernated, and resuming it changes its configuration.")
    if TPM_DISK in values and "uuid" not in parse_properties(values.get("smbios1", "")):
        return Message("Its first start must store a UUID for the TPM.")
    if others_are_off:
        return ""
    advice = failure or Message("If the missing nodes are powered off, lower the expected votes to start it.")
    if guest.has_replica:
        return Message("It is replicated to another node. {advice}", advice=advice)
    if key := shared_disk(guest.config, local_storages):
        if is_of_host(attached_disks(guest.config)[key]["volume"]):
            return Message("Its disk {key} is a host path, which may be shared. {advice}", key=key, advice=advice)
        return Message("Its disk {key} is on shared storage. {advice}", key=key, advice=advice)
    if is_diskless(guest.config):
        return Message("It has no local disk, so it could run on another node. {advice}", advice=advice)
    return ""


def shared_disk(config: GuestConfig, local_storages: Collection[str]) -> str:
    """The key of a disk that other nodes may be able to open, or "". A host path may lead to a share or a SAN."""
    for key, disk in attached_disks(config).items():
        volume = disk["volume"]
        is_optical = volume in ("none", "cdrom") or (disk.get("media") == "cdrom" and is_of_host(volume))
        if is_true(disk.get("shared")) or not (is_optical or storage_of(volume) in local_storages):
            return key
    return ""


def is_diskless(config: GuestConfig) -> bool:
    return all(disk.get("media") == "cdrom" for disk in attached_disks(config).values())


def may_move(config: GuestConfig, changed: GuestConfig) -> bool:
    """Whether a change moves the guest's disks, or begins an operation that might."""
    return "lock" in changed.main or attached_disks(changed) != attached_disks(config)


def boot_wait_s(datacenter_cfg: bytes) -> float:
    """How long `onboot` guests wait for quorum. A value that is not a number counts as `forever`."""
    text = before_comment(read_key_values(datacenter_cfg).values.get(BOOT_WAIT_OPTION, str(BOOT_WAIT_S)))
    return int(text) if is_whole(text) else math.inf


def attached_disks(config: GuestConfig) -> dict[str, dict[str, str]]:
    """The properties of the drives and mount points, without ISO images."""
    disks = {}
    for key, value in config.main.items():
        if is_drive(key) or is_mount(key):
            properties = parse_properties(value, "volume")
            properties.setdefault("volume", properties.pop("file", ""))
            if not is_iso(properties["volume"]):
                disks[key] = properties
    return disks
