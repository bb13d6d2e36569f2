"""The entries of /etc/pve that scripts expect even on a node without storages or guests. Pure."""

from __future__ import annotations

from cluster.replica.operations import AnyOperation, Mkdir, Write
from cluster.replica.tree import Tree
from cluster.storage import definition


def missing_folders(tree: Tree, node: str) -> list[AnyOperation]:
    folders = (f"nodes/{node}/{each}" for each in ("qemu-server", "lxc"))
    return [Mkdir(each, parents=True) for each in folders if tree.find(each) is None]


def missing_files(tree: Tree) -> list[AnyOperation]:
    """The write fails rather than replace a file that another node has just created."""
    return [Write(definition.PATH, definition.DEFAULT_FILE, create=True)] if tree.find(definition.PATH) is None else []
