"""What a guest needs from its node in order to start. Pure."""

from __future__ import annotations

import contextlib
from collections.abc import Mapping
from dataclasses import dataclass

from cluster.errors import InvalidInput
from cluster.guests import changes, cloud_init
from cluster.guests.config import GuestConfig
from cluster.guests.keys import is_drive, is_mount, series_name
from cluster.guests.properties import parse_properties
from cluster.model import Unmet


@dataclass(frozen=True, slots=True)
class Requirements:
    """`paths` are files and directories of the host, outside any storage."""

    storages: tuple[str, ...]
    paths: tuple[str, ...]
    bridges: tuple[str, ...]


def requirements(config: GuestConfig) -> Requirements:
    """For the next start, so pending changes count, while unused disks and snapshots do not."""
    if config.main.get("lock") != "suspended":  # resuming applies no pending changes
        config = changes.next_start(config)
    volumes, bridges = [config.main.get("vmstate", ""), *snippets(config.main)], []
    for key, value in config.main.items():
        if is_drive(key):
            volumes.append(parse_properties(value, "file").get("file", ""))
        elif is_mount(key):
            volumes.append(parse_properties(value, "volume").get("volume", ""))
        elif series_name(key) == "net":
            bridges.append(parse_properties(value).get("bridge", ""))
    paths = {each for each in volumes if each.startswith("/")}
    storages = {each.partition(":")[0] for each in volumes if ":" in each and each not in paths}
    return Requirements(tuple(sorted(storages)), tuple(sorted(paths)), tuple(sorted(set(bridges) - {""})))


def snippets(values: Mapping[str, str]) -> list[str]:
    """The hook script and the cloud-init documents, without which a start fails."""
    found = [values.get("hookscript", "")]
    if cloud_init.drive_of(values):
        with contextlib.suppress(InvalidInput):  # the start reports it
            found += cloud_init.own_documents(values).values()
    return list(filter(None, found))


def unmet_for(guest_id: int, unmet: Unmet) -> str:
    """Why an HA guest could not start on a node, from that node's report. Empty if it could."""
    return next((reason for reason, guests in unmet if guest_id in guests), "")
