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
