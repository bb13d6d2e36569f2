"""The mount's own copy of the committed tree, and the numbers by which the kernel knows what is in it.

The daemon's event loop changes the store's tree at any moment; the mount's thread answers from this copy, which follows
under the mount's lock, one change at a time: so no answer shows half of one. Entries are shared, the maps are not.
What was removed stays as long as the kernel knows it: somebody may have it open.

The kernel keeps content and names by its numbers, and hears late that they are no more. So a number is given to one
file and never again, as long as the mount lives: inodes are the tree's, and another tree has them for other files.
"""

from __future__ import annotations

import errno

from cluster.replica.entry import ROOT, Applied, Entry
from cluster.replica.tree import Tree
from cluster.store.mount import virtual
from cluster.store.mount.answers import Failure
from cluster.store.mount.protocol import ROOT_NODE

LISTED_MAX = 8


class View:
    """`tree` is read only. `known` counts how often the kernel was told of each of its numbers.

    A `directory` or `node` is a number of the kernel. One of a tree that was replaced raises Failure (ESTALE), upon
    which the kernel looks for the path anew, past all it has kept.
    """

    def __init__(self) -> None:
        self.tree = self._original = Tree()
        self.writable = False
        self.known: dict[int, int] = {}
        self._next_node = ROOT_NODE + 1
        self._inodes = {ROOT_NODE: ROOT}
        self._nodes = {ROOT: ROOT_NODE}
        self._removed: dict[int, Entry] = {}
        self._listed: dict[int, list[int]] = {}  # of the directories listed last: what is in them, sorted

    def replace(self, tree: Tree) -> set[tuple[int, str]]:
        """It is another tree now, or this is the first. Only a file that is the same in both keeps its number. Returns
        the names, each after its directory, that lead elsewhere than before."""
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
        differ = (entry for one in (old, tree) for entry in one.walk() if entry.inode not in same)
        return {(self._nodes[entry.parent], entry.name) for entry in differ if entry.parent in self._nodes}

    def is_of(self, tree: Tree) -> bool:
        """Is this a copy of that very tree, however far it has changed?"""
        return self._original is tree

    def follow(self, applied: Applied) -> None:
        """The original has done this."""
        self.tree.follow(applied, self._original.entries[ROOT])
        if self._listed:
            were, are = ({(one.parent, one.inode) for one in some} for some in (applied.before, applied.entries))
            for directory, _ in were ^ are:
                self._listed.pop(directory, None)
        for entry in applied.before:
            if entry.inode not in self.tree.entries and entry.inode in self._nodes:
                self._removed[entry.inode] = entry

    # --- the kernel's numbers ---------------------------------------------------------------------------------------

    def node_of(self, inode: int) -> int:
        """The number by which the kernel is told of an entry."""
        node = self._nodes.get(inode)
        if node is None:
            node = self._nodes[inode] = self._next_node
            self._inodes[node] = inode
            self._next_node += 1
        return node

    def find_node(self, inode: int) -> int | None:
        """The number by which the kernel may know an entry, removed or not."""
        return self._nodes.get(inode)

    def inode_of(self, node: int) -> int:
        try:
            return self._inodes[node]
        except KeyError:
            raise Failure(errno.ESTALE) from None

    def lead(self, node: int, inode: int) -> None:
        """A number that the kernel has already is of this entry from now on."""
        self._inodes[node] = inode
        self._nodes.setdefault(inode, node)

    def is_second(self, node: int) -> bool:
        """Was the kernel told of the same entry by another number, too? Then it hears of changes by that one only."""
        return self._nodes.get(self.inode_of(node)) != node

    def told(self, node: int) -> None:
        self.known[node] = self.known.get(node, 0) + 1

    def forget(self, node: int, count: int) -> bool:
        """Returns whether the kernel does not know the number any more."""
        left = self.known.get(node, 0) - count
        if left > 0:
            self.known[node] = left
            return False
        self.known.pop(node, None)
        if node != ROOT_NODE:
            inode = self._inodes.pop(node, ROOT)
            if self._nodes.get(inode) == node:
                del self._nodes[inode]
                self._removed.pop(inode, None)
        return True

    # --- looking ----------------------------------------------------------------------------------------------------

    def entry(self, node: int) -> Entry:
        """Raises Failure (ENOENT) for one that was removed."""
        entry = self.tree.entries.get(self.inode_of(node))
        if entry is None:
            raise Failure(errno.ENOENT)
        return entry

    def removed(self, node: int) -> Entry | None:
        return self._removed.get(self.inode_of(node))

    def inodes_in(self, inode: int) -> list[int]:
        """Of a directory of the tree, sorted; kept, because the kernel asks for a long listing page by page."""
        inodes = self._listed.get(inode)
        if inodes is None:
            if len(self._listed) >= LISTED_MAX:
                del self._listed[next(iter(self._listed))]
            inodes = self._listed[inode] = sorted(self.tree.children[inode].values())
        return inodes

    def is_plain_file(self, node: int) -> bool:
        """Is this a committed file, and the kernel's only number of it?"""
        inode = self._inodes.get(node, ROOT)
        entry = self.tree.entries.get(inode)
        return entry is not None and entry.data is not None and self._nodes.get(inode) == node

    def child(self, directory: int, name: str) -> Entry | None:
        inode = self.tree.children.get(self.inode_of(directory), {}).get(name)
        return self.tree.entries[inode] if inode is not None else None

    def path(self, directory: int, name: str) -> str:
        """The path of a name in a directory. Raises Failure when the directory is gone."""
        above = self.tree.path_of(self.entry(directory).inode)
        return f"{above}/{name}" if above else name

    def hides(self, directory: int, name: str) -> bool:
        """Does a virtual object have this name?"""
        return directory == ROOT_NODE and name in virtual.INODES
