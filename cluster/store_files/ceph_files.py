"""The files of a deployed Ceph cluster that a node keeps when it leaves a lost cluster."""

from __future__ import annotations

from collections.abc import Callable

from cluster.ceph import config, placement
from cluster.replica.tree import Tree
from cluster.store_files.catalog import CEPH_FILES
from cluster.store_files.declaration import Rescue


def kept_by_survivor(tree: Tree, node: str) -> Callable[[str], bool]:
    """Returns a test for a path. A node that leaves a lost cluster with its Ceph daemons can take over Ceph.

    It must not revoke the storages' keys, because the other nodes may return and use them."""
    kept = [each for each in CEPH_FILES if each.rescue is Rescue.KEEP] if node in placement.nodes(tree) else []
    return lambda path: path != config.STORAGE_KEYS and any(each.match(path) for each in kept)
