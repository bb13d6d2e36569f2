"""The store's record of each node's Ceph daemons. It is valid while Ceph or the node is down."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Literal

import msgspec

from cluster import codec
from cluster.ceph.maps import RESTART_ORDER, Daemon, Kind
from cluster.replica.tree import Tree

# `creating` and `destroying` are written before the first change. A `removed` daemon is gone from Ceph, and its
# node has yet to delete the data.
State = Literal["creating", "ready", "destroying", "removed"]


class Entry(msgspec.Struct, frozen=True, omit_defaults=True):
    kind: Kind
    id: str  # empty for an OSD that is being created, unless it reuses an ID
    state: State = "ready"
    address: str = ""  # of a monitor
    uuid: str = ""  # of an OSD, like the fields below
    up_from: int = 0  # the epoch in which the previous OSD with this ID last started
    wipe: bool = False

    @property
    def daemon(self) -> Daemon:
        return Daemon(self.kind, self.id)

    @property
    def key(self) -> str:
        return self.uuid or str(self.daemon)


class _Record(msgspec.Struct):
    daemons: tuple[Entry, ...]


def path_of(node: str) -> str:
    return f"nodes/{node}/ceph.json"


def parse(data: bytes | None) -> tuple[Entry, ...]:
    """A damaged record counts as empty, and its node rebuilds it from Ceph's maps."""
    try:
        return msgspec.json.decode(data, type=_Record).daemons if data else ()
    except msgspec.DecodeError:
        return ()


def render(entries: Iterable[Entry]) -> bytes:
    return codec.to_json(_Record(tuple(entries))) + b"\n"


def entries_of(tree: Tree, node: str) -> tuple[Entry, ...]:
    return parse(tree.read(path_of(node)))


def daemons_in(data: bytes | None) -> list[Daemon]:
    """Like `daemons_of`, for the content of a record."""
    return in_order(each.daemon for each in parse(data) if each.id and each.state != "removed")


def daemons_of(tree: Tree, node: str) -> list[Daemon]:
    """Includes those that are being created or destroyed, except for an OSD that has no ID yet."""
    return daemons_in(tree.read(path_of(node)))


def nodes(tree: Tree) -> list[str]:
    """Those that have a daemon, or are creating their first."""
    names = (each.name for each in tree.listing("nodes") or ())
    return [name for name in names if any(each.state != "removed" for each in entries_of(tree, name))]


def all_entries(tree: Tree) -> dict[str, tuple[Entry, ...]]:
    """Of every node, also of those without a daemon."""
    return {each.name: entries_of(tree, each.name) for each in tree.listing("nodes") or () if each.is_dir}


def all_daemons(tree: Tree) -> dict[Daemon, str]:
    """The node of each daemon. Ceph reuses the IDs of OSDs, so locate those with `locating.py`."""
    return {daemon: node for node in nodes(tree) for daemon in daemons_of(tree, node)}


def in_order(daemons: Iterable[Daemon]) -> list[Daemon]:
    """In restart order, without duplicates."""
    return sorted(set(daemons), key=lambda each: (RESTART_ORDER.index(each.kind), len(each.id), each.id))
