"""Converts the files of a cluster whose nodes are all lost into those of one standalone node. Pure.

Users, permissions, storages, jobs, firewalls and the CA are kept, and this node gets all guests. Files that would act
on other nodes, or start guests before their disks are restored, are set aside."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass

from cluster.guests import config, unfinished
from cluster.guests.keys import Kind
from cluster.store_files.catalog import NODE_REFERENCES, declaration_of, guest_of, node_of
from cluster.store_files.declaration import Join, Rescue

ASIDE = "priv/rescued"


@dataclass(frozen=True, slots=True)
class Rescued:
    """`guests` maps each guest ID to its previous node."""

    files: dict[str, bytes]
    guests: dict[int, str]
    notes: list[str]


def rescued(files: Mapping[str, bytes], node: str) -> Rescued:
    kept: dict[str, bytes] = {}
    aside: dict[str, bytes] = {}
    guests: dict[int, str] = {}
    notes = []
    for path, data in sorted(files.items()):
        action = declaration_of(path).rescue
        if action is Rescue.GUEST and (guest_id := guest_of(path)):
            guests[guest_id], name = node_of(path), path.split("/", 2)[2]
            kept[f"nodes/{node}/{name}"] = _at_rest(data, Kind.CONTAINER if name.startswith("lxc/") else Kind.MACHINE)
        elif action is Rescue.KEEP and node_of(path) in ("", node):
            kept[path] = data
        elif action is not Rescue.DROP:
            aside[f"{ASIDE}/{path}"] = data
        if action is Rescue.SET_ASIDE_WITH_NOTE and data:
            notes.append(f"{path} is set aside in {ASIDE}/.")
    for other in sorted({node_of(path) for path in files if declaration_of(path).join is Join.TRASH} - {node}):
        notes.append(f"The trash of {other} is set aside in {ASIDE}/. Its guests' disks are not deleted.")
    for path, references in NODE_REFERENCES.items():
        if references.restrictions and path in kept:
            notes += [
                f"The {references.kind} {name} is for {', '.join(nodes)} only, not for {node}."
                for name, nodes in references.restrictions(kept[path]).items()
                if nodes and node not in nodes
            ]
    return Rescued(kept | aside, dict(sorted(guests.items())), notes)


def _at_rest(data: bytes, kind: Kind) -> bytes:
    """Drops the record of a pending operation, such as the backup job that saved the store."""
    settings = config.parse(data, kind)
    if unfinished.read(settings) is None and settings.main.get("lock") != "backup":
        return data
    if unfinished.is_live_restore(settings):  # the import of the result handles it, and warns
        return data
    unfinished.abandon(settings)
    return config.render(settings)
