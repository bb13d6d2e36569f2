"""Removing a directory includes its empty subdirectories, and fails if it contains a file."""

from __future__ import annotations

import errno

from cluster.membership.tree_change import TreeChange
from cluster.node.store.operations import operations_for
from cluster.replica.operations import Write
from tests.replica.trees import do, refused, tree_with

FOLDER = "nodes/gamma"


def test_empty_subdirectories_are_removed_with_the_node() -> None:
    tree = tree_with(f"{FOLDER}/qemu-server/empty", f"{FOLDER}/lxc")
    do(tree, Write(f"{FOLDER}/config", b"x"))
    moved = ((f"{FOLDER}/config", "priv/removed/gamma/node/config"),)
    do(tree, *operations_for(TreeChange(moved=moved, removed=(FOLDER,)), tree))
    assert tree.find(FOLDER) is None and tree.read(moved[0][1]) == b"x"


def test_a_file_and_its_ancestor_are_removed_in_one_command() -> None:
    tree = tree_with("priv/removed/gamma/before/priv", "priv/removed/gamma/before/ha")
    do(tree, Write("priv/removed/gamma/before/priv/known_hosts", b"x"))
    gone = ("priv/removed/gamma/before/priv/known_hosts", "priv/removed/gamma/before", "priv/removed/gamma/node")
    do(tree, *operations_for(TreeChange(removed=gone), tree))
    assert tree.find(gone[1]) is None and tree.find("priv/removed/gamma") is not None


def test_a_remaining_file_fails_the_whole_command() -> None:
    tree = tree_with(f"{FOLDER}/qemu-server")
    do(tree, Write(f"{FOLDER}/config", b"x"))
    assert refused(tree, *operations_for(TreeChange(removed=(FOLDER,)), tree)) == errno.ENOTEMPTY
