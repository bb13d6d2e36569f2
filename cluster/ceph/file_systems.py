"""The CephFS settings under which metadata servers cooperate, which different versions cannot do safely."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

_NOT_JOINABLE, _ALLOW_STANDBY_REPLAY = 1 << 0, 1 << 5  # Ceph 16 reports the flags only as a number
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
