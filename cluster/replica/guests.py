"""Recognizes guest configs by path: `nodes/<node>/<qemu-server, lxc or legacy openvz>/<id>.conf`.

Two nodes with the same guest would both start it on the same disks, so the tree refuses a duplicate ID. A guest moves
by a rename.
"""

from __future__ import annotations

import re

import msgspec

KIND_OF_FOLDER = {"qemu-server": "qemu", "lxc": "lxc", "openvz": "openvz"}
ID_MAX = 2**32 - 1

_FILE = re.compile(r"([1-9][0-9]{0,9})\.conf", re.ASCII)
_NODE = re.compile(r"[A-Za-z0-9](?:[A-Za-z0-9-]*[A-Za-z0-9])?", re.ASCII)


class Guest(msgspec.Struct, frozen=True, gc=False):
    """A guest's node and type, and the inode of its config."""

    node: str
    kind: str
    inode: int


def guest_id_of(name: str) -> int | None:
    """The guest ID in a file name such as `100.conf`, regardless of its directory."""
    match = _FILE.fullmatch(name) if name.endswith(".conf") else None
    return int(match[1]) if match is not None and int(match[1]) <= ID_MAX else None


def place_of(parts: list[str]) -> tuple[str, str] | None:
    """The node and guest type, if this directory holds guest configs."""
    if len(parts) != 3 or parts[0] != "nodes" or not _NODE.fullmatch(parts[1]):
        return None
    kind = KIND_OF_FOLDER.get(parts[2])
    return (parts[1], kind) if kind is not None else None
