"""The files that mirror Ceph's own state, which a restore from the store's history does not rewind."""

from __future__ import annotations

from collections.abc import Callable

from cluster.ceph import config, placement
from cluster.replica.tree import Tree
from cluster.storage import definition, secrets
from cluster.store_files.catalog import CEPH_FILES, declaration_of
from cluster.store_files.declaration import Rescue


def mirrors_ceph(tree: Tree) -> Callable[[str], bool]:
    """Returns a test for a path. The files of a Ceph cluster that Quire did not deploy are ordinary configuration."""
    is_deployed = config.is_deployed(tree)
    ordinary = () if is_deployed else (config.CONF, *config.KEYRINGS.values())
    storage_keys = {
        path.format(each.name)
        for each in definition.storages(tree.read(definition.PATH) or b"")
        if is_deployed and each.kind in ("rbd", "cephfs") and not each.properties.get("monhost")
        for path in secrets.files_of(each.kind, each.properties).values()
    }
    return lambda path: path in storage_keys or (declaration_of(path) in CEPH_FILES and path not in ordinary)


def kept_by_survivor(tree: Tree, node: str) -> Callable[[str], bool]:
    """Returns a test for a path. A node that leaves a lost cluster with its Ceph daemons can take over Ceph.

    It must not revoke the storages' keys, because the other nodes may return and use them."""
    kept = [each for each in CEPH_FILES if each.rescue is Rescue.KEEP] if node in placement.nodes(tree) else []
    return lambda path: path != config.STORAGE_KEYS and any(each.match(path) for each in kept)
