"""Which drives of a VM are disks, and which of those a backup contains."""

from __future__ import annotations

from cluster.guests import cloud_init
from cluster.guests.config import Values
from cluster.guests.keys import is_drive
from cluster.guests.properties import is_true, parse_properties


def disks_of(values: Values) -> dict[str, dict[str, str]]:
    """The options of each disk, by key."""
    drives = {key: parse_properties(value, "file") for key, value in sorted(values.items()) if is_drive(key)}
    return {
        key: given
        for key, given in drives.items()
        if "file" in given and given.get("media") != "cdrom" and not cloud_init.is_disc(given["file"])
    }


def backed_up_disks(values: Values) -> dict[str, str]:
    """The volumes or paths, by key."""
    return {key: given["file"] for key, given in disks_of(values).items() if is_true(given.get("backup"), True)}
