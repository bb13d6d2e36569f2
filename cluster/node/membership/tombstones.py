"""Whether a node was removed. Only a tombstone proves that, because a name in corosync.conf can be misspelled."""

from __future__ import annotations

import contextlib

from cluster.errors import Unavailable
from cluster.membership.removal import tombstone
from cluster.model import Node
from cluster.node.certificates import certificate_authority, first_start
from cluster.replica.tree import Tree


def was_removed(tree: Tree, name: str) -> bool:
    """False for a node that has joined again since, because it has a new certificate."""
    stored = tree.read(tombstone.stone_path(name))
    if stored is None:
        return False
    certificate = tree.read(first_start.certificate_paths(name)[0])
    try:
        stone = tombstone.read(stored)
        return not stone.reinstated and (
            certificate is None or certificate_authority.fingerprint(certificate) == stone.fingerprint
        )
    except (Unavailable, ValueError):  # one of the two cannot be read; there was a removal
        return True


def removed_entries(tree: Tree) -> list[Node]:
    """The former corosync.conf entries of the removed nodes, oldest first."""
    stones = []
    for folder in tree.listing(tombstone.ROOT) or ():
        with contextlib.suppress(Unavailable):
            stones.append(tombstone.read(tree.read(tombstone.stone_path(folder.name)) or b""))
    return [stone.node for stone in sorted(stones, key=lambda each: each.time_s) if not stone.reinstated]


def has_retired_certificate(tree: Tree, name: str) -> bool:
    """A replacement that was interrupted at its end leaves the node with its predecessor's certificate and key."""
    stored, certificate = tree.read(tombstone.stone_path(name)), tree.read(first_start.certificate_paths(name)[0])
    if stored is None or certificate is None:
        return False
    try:
        return certificate_authority.fingerprint(certificate) in tombstone.read(stored).retired.values()
    except (Unavailable, ValueError):
        return False
