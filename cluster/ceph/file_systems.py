"""Interprets Ceph's reports on file systems: their settings, metadata servers and clients."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from typing import Any

_NOT_JOINABLE, _ALLOW_STANDBY_REPLAY = 1 << 0, 1 << 5  # Ceph 16 reports the flags only as a number
# Metadata servers of different versions cannot cooperate safely.
SINGLE_SERVER = {"allow_standby_replay": "false", "max_mds": "1"}


def cooperative_settings(fs_dump: Mapping[str, Any]) -> dict[str, dict[str, str]]:
    """By file system, those that differ from SINGLE_SERVER, in the order in which an upgrade changes them."""
    found = {}
    for mds_map in (each["mdsmap"] for each in fs_dump["filesystems"]):
        if mds_map["flags"] & _NOT_JOINABLE or not mds_map["max_mds"]:
            continue  # it was taken down, and setting max_mds would start it
        settings = {"allow_standby_replay": "true"} if mds_map["flags"] & _ALLOW_STANDBY_REPLAY else {}
        if mds_map["max_mds"] > 1:
            settings["max_mds"] = str(mds_map["max_mds"])
        if settings:
            found[mds_map["fs_name"]] = settings
    return found


def servers(fs_dump: Mapping[str, Any]) -> dict[str, list[str]]:
    """By file system, the states of the metadata servers that hold or follow one of its ranks."""
    mds_maps = (each["mdsmap"] for each in fs_dump["filesystems"])
    return {each["fs_name"]: [server["state"] for server in each["info"].values()] for each in mds_maps}


def rank_holders(fs_dump: Mapping[str, Any], name: str) -> dict[str, str]:
    """The states of the metadata servers that serve this file system or are taking it over, by their names."""
    mds_maps = (each["mdsmap"] for each in fs_dump["filesystems"] if each["mdsmap"]["fs_name"] == name)
    found = (server for each in mds_maps for server in each["info"].values())
    return {each["name"]: each["state"] for each in found if each["state"] != "up:standby-replay"}


def client_hosts(sessions: Iterable[Mapping[str, Any]], managers: Collection[str]) -> set[str]:
    """Ceph's managers open sessions for their own housekeeping, which cannot be unmounted."""
    return {
        str(each.get("hostname") or f"client.{each['id']}")
        for each in sessions
        if each.get("entity_id") not in managers or "mount_point" in each or "kernel_version" in each
    }
