"""The mount's copy of the committed tree, and the mapping between its inodes and FUSE node IDs.

The copy advances one command at a time under the mount's lock, so no reply shows part of a change. A removed entry is
retained while the kernel references it.

The kernel caches by node ID and is notified late, so a node ID is never reused. Inodes would not do, because a replaced
tree assigns them to other files.
"""

from __future__ import annotations

import errno

from cluster.replica.entry import ROOT, Applied, Entry
from cluster.replica.tree import Tree
from cluster.store.mount import virtual
from cluster.store.mount.protocol import ROOT_NODE
from cluster.store.mount.results import Failure

LISTED_MAX = 8


class View:
    """`tree` is read-only, and `lookup_counts` are the kernel's references to each node ID.

    A `directory` or `node` is a node ID. One from a replaced tree raises Failure (ESTALE), which makes the kernel
    resolve the path again without its caches.
    """

    def __init__(self) -> None:
        self.tree = self._original = Tree()
        self.writable = False
        self.lookup_counts: dict[int, int] = {}
        self._next_node = ROOT_NODE + 1
        self._inodes = {ROOT_NODE: ROOT}
        self._nodes = {ROOT: ROOT_NODE}
        self._removed: dict[int, Entry] = {}
        self._listed: dict[int, list[int]] = {}  # the sorted inodes of recently listed directories

    def replace(self, tree: Tree) -> set[tuple[int, str]]:
        """Switch to another tree. Only identical files keep their node IDs. Returns the (directory, name) pairs that
        must be invalidated."""
        old, self.tree, self._original = self.tree, tree.copy(), tree
        same = {ROOT} | {
            entry.inode
            for entry in tree.walk()
            if old.entries.get(entry.inode) == entry and old.path_of(entry.inode) == tree.path_of(entry.inode)
        }
        self._inodes = {node: inode for node, inode in self._inodes.items() if inode in same}
        self._nodes = {inode: node for inode, node in self._nodes.items() if inode in same}
        self._removed.clear()
        self._listed.clear()
        changed = (entry for each in (old, tree) for entry in each.walk() if entry.inode not in same)
        return {(self._nodes[entry.parent], entry.name) for entry in changed if entry.parent in self._nodes}

    def is_copy_of(self, tree: Tree) -> bool:
        return self._original is tree

    def follow(self, applied: Applied) -> None:
        """Mirror a command that the original has applied."""
        self.tree.follow(applied, self._original.entries[ROOT])
        if self._listed:
            old, new = (
                {(each.parent, each.inode) for each in entries} for entries in (applied.before, applied.entries)
            )
            for directory, _ in old ^ new:
                self._listed.pop(directory, None)
        for entry in applied.before:
            if entry.inode not in self.tree.entries and entry.inode in self._nodes:
                self._removed[entry.inode] = entry

    # --- node IDs -----------------------------------------------------------------------------------------------------

    def node_of(self, inode: int) -> int:
        """Allocates a node ID if the entry has none."""
        node = self._nodes.get(inode)
        if node is None:
            node = self._nodes[inode] = self._next_node
            self._inodes[node] = inode
            self._next_node += 1
        return node

    def find_node(self, inode: int) -> int | None:
        return self._nodes.get(inode)

    def inode_of(self, node: int) -> int:
        try:
            return self._inodes[node]
        except KeyError:
            raise Failure(errno.ESTALE) from None

    def bind(self, node: int, inode: int) -> None:
        """Assign a provisional file's node ID to its committed entry."""
        self._inodes[node] = inode
        self._nodes.setdefault(inode, node)

    def is_alias(self, node: int) -> bool:
        """Only an entry's first node ID is invalidated, so an alias must not be cached."""
        return self._nodes.get(self.inode_of(node)) != node

    def add_lookup(self, node: int) -> None:
        self.lookup_counts[node] = self.lookup_counts.get(node, 0) + 1

    def forget(self, node: int, count: int) -> bool:
        """Returns whether the last reference was dropped."""
        left = self.lookup_counts.get(node, 0) - count
        if left > 0:
            self.lookup_counts[node] = left
            return False
        self.lookup_counts.pop(node, None)
        if node != ROOT_NODE:
            inode = self._inodes.pop(node, ROOT)
            if self._nodes.get(inode) == node:
                del self._nodes[inode]
                self._removed.pop(inode, None)
        return True

    # --- lookups ------------------------------------------------------------------------------------------------------

    def entry(self, node: int) -> Entry:
        """Raises Failure (ENOENT) for one that was removed."""
        entry = self.tree.entries.get(self.inode_of(node))
        if entry is None:
            raise Failure(errno.ENOENT)
        return entry

    def removed(self, node: int) -> Entry | None:
        return self._removed.get(self.inode_of(node))

    def inodes_in(self, inode: int) -> list[int]:
        """Sorted and cached, because the kernel reads a long listing in pages."""
        inodes = self._listed.get(inode)
        if inodes is None:
            if len(self._listed) >= LISTED_MAX:
                del self._listed[next(iter(self._listed))]
            inodes = self._listed[inode] = sorted(self.tree.children[inode].values())
        return inodes

    def is_plain_file(self, node: int) -> bool:
        """Whether this is a committed file, and not an alias."""
        inode = self._inodes.get(node, ROOT)
        entry = self.tree.entries.get(inode)
        return entry is not None and entry.data is not None and self._nodes.get(inode) == node

    def child(self, directory: int, name: str) -> Entry | None:
        inode = self.tree.children.get(self.inode_of(directory), {}).get(name)
        return self.tree.entries[inode] if inode is not None else None

    def path(self, directory: int, name: str) -> str:
        """The path of a name in a directory. Raises Failure when the directory is gone."""
        prefix = self.tree.path_of(self.entry(directory).inode)
        return f"{prefix}/{name}" if prefix else name

    def hides(self, directory: int, name: str) -> bool:
        """Whether a virtual file or link has this name."""
        return directory == ROOT_NODE and name in virtual.INODES
