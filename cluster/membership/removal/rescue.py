"""Converts the files of a cluster whose nodes are all lost into those of one standalone node. Pure.

Users, permissions, storages, jobs, firewalls and the CA are kept, and this node gets all guests. Files that would act
on other nodes, or start guests before their disks are restored, are set aside."""

from __future__ import annotations

import re
from collections.abc import Mapping
from dataclasses import dataclass

from cluster.formats.sections import parse
from cluster.guests import config, unfinished
from cluster.guests.keys import Kind
from cluster.membership.keys import KEYS
from cluster.membership.removal import tombstone
from cluster.membership.votes import witness_rule

ASIDE = "priv/rescued"
_GUEST = re.compile(r"nodes/([^/]+)/((?:qemu-server|lxc)/([0-9]+)\.conf)")
_HIBERNATED = "suspended"
_OF_THE_CLUSTER = ("corosync.conf", witness_rule.PATH, "replication.cfg")
_FOLDERS_OF_THE_CLUSTER = ("ha/", "replication-runs/", f"{tombstone.ROOT}/")


@dataclass(frozen=True, slots=True)
class Rescued:
    """`guests` maps each guest ID to its previous node."""

    files: dict[str, bytes]
    guests: dict[int, str]
    notes: list[str]


def rescued(files: Mapping[str, bytes], node: str) -> Rescued:
    kept = {path: data for path, data in files.items() if path.startswith(f"{ASIDE}/")}  # by a rescue before this
    guests: dict[int, str] = {}
    for path, data in files.items():
        if guest := _GUEST.fullmatch(path):
            guests[int(guest[3])] = guest[1]
            kind = Kind.CONTAINER if guest[2].startswith("lxc/") else Kind.MACHINE
            kept[f"nodes/{node}/{guest[2]}"] = _at_rest(data, kind)
        elif _is_set_aside(path, node):
            kept[f"{ASIDE}/{path}"] = data
        elif path not in KEYS and not path.startswith((f"{ASIDE}/", "priv/lock/")):
            kept[path] = data
    notes = [f"{name} is set aside in {ASIDE}/." for name in ("ha/resources.cfg", "replication.cfg") if files.get(name)]
    for file, key, what in (("storage.cfg", "nodes", "storage"), ("jobs.cfg", "node", "job")):
        notes += [
            f"The {what} {each.name} is for {', '.join(each.listed(key))} only, not for {node}."
            for each in parse(files.get(file, b"")).sections
            if each.listed(key) and node not in each.listed(key)
        ]
    return Rescued(kept, dict(sorted(guests.items())), notes)


def _at_rest(data: bytes, kind: Kind) -> bytes:
    """Drops the record of a pending operation, such as the backup job that saved the store. Resuming it could start the
    guest, or delete images that have since become its disks."""
    settings = config.parse(data, kind)
    if unfinished.read(settings) is None and settings.main.get("lock") != "backup":
        return data
    hibernates = unfinished.get(settings, unfinished.RUN) == _HIBERNATED
    unfinished.end(settings)
    settings.main |= {"lock": _HIBERNATED} if hibernates else {}
    return config.render(settings)


def _is_set_aside(path: str, node: str) -> bool:
    if path.startswith("nodes/"):
        return not path.startswith(f"nodes/{node}/")
    return path in _OF_THE_CLUSTER or path.startswith(_FOLDERS_OF_THE_CLUSTER)
