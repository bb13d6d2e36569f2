"""Whether a node was removed. Only a tombstone proves that, because a name in corosync.conf can be misspelled."""

from __future__ import annotations

from cluster.errors import Unavailable
from cluster.membership.removal import tombstone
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


def has_retired_certificate(tree: Tree, name: str) -> bool:
    """A replacement that was interrupted at its end leaves the node with its predecessor's certificate and key."""
    stored, certificate = tree.read(tombstone.stone_path(name)), tree.read(first_start.certificate_paths(name)[0])
    if stored is None or certificate is None:
        return False
    try:
        return certificate_authority.fingerprint(certificate) in tombstone.read(stored).retired.values()
    except (Unavailable, ValueError):
        return False
