"""Was a node taken out of the cluster? What a removal wrote says so, not what a file lacks: a name can be misspelt.

The record itself is `cluster/membership/removal/tombstone.py`'s.
"""

from __future__ import annotations

from cluster.errors import Unavailable
from cluster.membership.removal import tombstone
from cluster.node.certificates import certificate_authority, first_start
from cluster.replica.tree import Tree


def was_removed(tree: Tree, name: str) -> bool:
    """The record of a node that has joined anew since names a certificate it has no more."""
    stored = tree.read(tombstone.stone_path(name))
    if stored is None:
        return False
    shown = tree.read(first_start.certificate_paths(name)[0])
    try:
        stone = tombstone.read(stored)
        return not stone.reinstated and (shown is None or certificate_authority.fingerprint(shown) == stone.fingerprint)
    except (Unavailable, ValueError):  # one of the two cannot be read; there was a removal
        return True
