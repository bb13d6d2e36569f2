"""Builds the operations of common changes to the tree, and lists the paths of committed ones. Pure."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping

from cluster.membership.tree_change import TreeChange
from cluster.replica.effects import Committed
from cluster.replica.operations import AnyOperation, Expect, Mkdir, Remove, Rename, Write
from cluster.replica.tree import Tree


def writes(files: Mapping[str, bytes]) -> list[AnyOperation]:
    """Operations that put these files in place, with the directories they need."""
    operations: list[AnyOperation] = []
    for path, data in files.items():
        if "/" in path:
            operations.append(Mkdir(path.rsplit("/", 1)[0], parents=True))
        operations.append(Write(path, data))
    return operations


def operations_for(tree_change: TreeChange, tree: Tree) -> list[AnyOperation]:
    """Moves come before removals. Empty subdirectories are removed too, but a remaining file fails the command."""
    operations: list[AnyOperation] = [Expect(path, digest) for path, digest in tree_change.expected.items()]
    folders = dict.fromkeys(target.rsplit("/", 1)[0] for _, target in tree_change.moved)
    operations += [Mkdir(folder, parents=True) for folder in folders]
    operations += [Rename(source, target) for source, target in tree_change.moved]
    operations += writes(tree_change.written)
    existing = [tree.path_of(entry.inode) for entry in tree.walk() if entry.is_dir]
    removed = [folder for path in tree_change.removed for folder in (*_below(path, existing), path)]
    return operations + [Remove(path, missing_ok=True) for path in dict.fromkeys(removed)]


def _below(path: str, folders: Iterable[str]) -> list[str]:
    """The deepest first."""
    return sorted(
        (folder for folder in folders if folder.startswith(f"{path}/")), key=lambda folder: -folder.count("/")
    )


def changed_paths(changes: Iterable[Committed]) -> Iterator[str]:
    return (change.path for one in changes if one.applied is not None for change in one.applied.paths)
