"""Where the store keeps deleted guests: `nodes/<node>/deleted-guests/<id>-<when>[-lxc].conf`."""

from __future__ import annotations

import re
from collections.abc import Iterator
from dataclasses import dataclass

from cluster.guests.config import GuestConfig
from cluster.guests.keys import Kind
from cluster.replica.tree import Tree

PURGING = "destroyed"  # the lock of an entry whose volumes are being deleted
_NAME = re.compile(r"([1-9][0-9]{0,8})-([0-9]{1,12})(-lxc)?\.conf")


@dataclass(frozen=True, slots=True)
class Entry:
    guest_id: int
    kind: Kind
    deleted_s: int
    path: str


def is_purging(config: GuestConfig) -> bool:
    return config.main.get("lock") == PURGING


def folder_of(node: str) -> str:
    return f"nodes/{node}/deleted-guests"


def path_of(node: str, kind: Kind, guest_id: int, deleted_s: int) -> str:
    return f"{folder_of(node)}/{guest_id}-{deleted_s}{'-lxc' if kind is Kind.CONTAINER else ''}.conf"


def entries(tree: Tree, node: str) -> Iterator[Entry]:
    for file in tree.listing(folder_of(node)) or ():
        if match := _NAME.fullmatch(file.name):
            kind = Kind.CONTAINER if match[3] else Kind.MACHINE
            yield Entry(int(match[1]), kind, int(match[2]), f"{folder_of(node)}/{file.name}")


def all_entries(tree: Tree) -> list[Entry]:
    return [each for node in tree.listing("nodes") or () for each in entries(tree, node.name)]
