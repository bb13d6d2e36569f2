"""The tree's indexes by inode, name and guest ID, and the rollback of a refused command.

Entries are immutable, so a rollback puts the old ones back. `tree.py` decides which changes are allowed.
"""

from __future__ import annotations

import errno
from collections.abc import Iterable, Iterator
from typing import Self

from cluster.errors import StoreRefusal
from cluster.replica.entry import ENTRIES_MAX, ROOT, Applied, Entry
from cluster.replica.guests import Guest, guest_id_of, place_of


class TreeIndex:
    """Invariants: every parent is a directory; names are unique within a directory; `size` is the sum of the file
    sizes; `guests` indexes exactly the guest configs."""

    def __init__(self, version: int = 1, mtime_s: int = 0, writer: int = 0) -> None:
        self.version = version
        self.size = 0
        self.entries: dict[int, Entry] = {ROOT: Entry(ROOT, ROOT, "", version, writer, mtime_s, None)}
        self.children: dict[int, dict[str, int]] = {ROOT: {}}
        self.guests: dict[int, Guest] = {}
        self._undo: dict[int, Entry | None] = {}

    @classmethod
    def from_entries(cls, entries: Iterable[Entry], version: int, mtime_s: int = 0, writer: int = 0) -> Self:
        """Build a tree from all entries except the root, in any order. Raises StoreRefusal if they are inconsistent."""
        tree = cls(version, mtime_s, writer)
        for entry in entries:
            tree.entries[entry.inode] = entry
            tree.size += entry.size
            if entry.is_dir:
                tree.children.setdefault(entry.inode, {})
        for entry in tree.entries.values():
            if entry.inode == ROOT:
                continue
            siblings = tree.children.get(entry.parent)
            if siblings is None or entry.parent not in tree.entries:
                raise StoreRefusal(errno.EIO, f"entry {entry.inode} ({entry.name}) has no directory {entry.parent}")
            if entry.name in siblings or not entry.name:
                raise StoreRefusal(errno.EIO, f"entry {entry.inode} has the name {entry.name!r} of another entry")
            siblings[entry.name] = entry.inode
        if sum(1 for _ in tree._descendants(ROOT)) != len(tree.entries) - 1 or not tree.entries[ROOT].is_dir:
            raise StoreRefusal(errno.EIO, "directories contain each other")
        for entry in tree.entries.values():
            tree._index_guest(entry)
        return tree

    def copy(self) -> Self:
        clone = type(self)(self.version)
        clone.size, clone.entries, clone.guests = self.size, dict(self.entries), dict(self.guests)
        clone.children = {inode: dict(names) for inode, names in self.children.items()}
        return clone

    def follow(self, applied: Applied, root: Entry) -> None:
        """Mirror a command that another tree has applied. `root` is that tree's new root."""
        for old in applied.before:
            self._unindex_guest(old)
            del self.children[old.parent][old.name]
            self.size -= old.size
        for inode in applied.removed:
            del self.entries[inode]
            self.children.pop(inode, None)
        for entry in applied.entries:
            self.entries[entry.inode] = entry
            self.size += entry.size
            if entry.is_dir:
                self.children.setdefault(entry.inode, {})
        for entry in applied.entries:
            self.children[entry.parent][entry.name] = entry.inode
        for entry in applied.entries:
            self._index_guest(entry)
        self.entries[ROOT], self.version = root, root.version

    # --- reading ----------------------------------------------------------------------------------------------------

    def find(self, path: str) -> Entry | None:
        """The entry at a path, or None. Empty and `.` components are ignored."""
        inode = ROOT
        for part in path.split("/"):
            if not part or part == ".":
                continue
            names = self.children.get(inode)
            if names is None or part not in names:
                return None
            inode = names[part]
        return self.entries[inode]

    def read(self, path: str) -> bytes | None:
        """A file's content, or None when there is no such file."""
        entry = self.find(path)
        return entry.data if entry is not None else None

    def listing(self, path: str) -> list[Entry] | None:
        """A directory's entries by name, or None when it is not a directory."""
        entry = self.find(path)
        if entry is None or not entry.is_dir:
            return None
        return [self.entries[inode] for _, inode in sorted(self.children[entry.inode].items())]

    def path_of(self, inode: int) -> str:
        return "/".join(self._parts_of(inode))

    def walk(self) -> Iterator[Entry]:
        """Every entry but the root, by inode."""
        for inode in sorted(self.entries):
            if inode != ROOT:
                yield self.entries[inode]

    def _descendants(self, inode: int) -> Iterator[int]:
        """Every inode below a directory, parents first."""
        waiting = [inode]
        while waiting:
            for child in self.children.get(waiting.pop(), {}).values():
                yield child
                waiting.append(child)

    # --- index maintenance --------------------------------------------------------------------------------------------

    def _parts_of(self, inode: int) -> list[str]:
        parts: list[str] = []
        while inode != ROOT:
            entry = self.entries[inode]
            parts.append(entry.name)
            inode = entry.parent
        return parts[::-1]

    def _put(self, entry: Entry) -> None:
        old = self.entries.get(entry.inode)
        if old is None and len(self.entries) >= ENTRIES_MAX:
            raise StoreRefusal(errno.ENOSPC, f"the store is full ({ENTRIES_MAX} entries)")
        self._undo.setdefault(entry.inode, old)
        if old is not None:
            self._unindex_guest(old)
            del self.children[old.parent][old.name]
            self.size -= old.size
        self.entries[entry.inode] = entry
        self.children[entry.parent][entry.name] = entry.inode
        self.size += entry.size
        if entry.is_dir:
            self.children.setdefault(entry.inode, {})
        self._index_guest(entry)

    def _drop(self, entry: Entry) -> None:
        self._undo.setdefault(entry.inode, entry)
        self._unindex_guest(entry)
        del self.entries[entry.inode]
        del self.children[entry.parent][entry.name]
        self.children.pop(entry.inode, None)
        self.size -= entry.size

    def _roll_back(self, version: int, size: int) -> None:
        before, self._undo = self._undo, {}
        for inode in before:
            if inode in self.entries:
                self._unindex_guest(self.entries[inode])
        for inode in before:
            current = self.entries.pop(inode, None)
            if current is not None:
                siblings = self.children.get(current.parent, {})
                if siblings.get(current.name) == inode:
                    del siblings[current.name]
        for inode, old in before.items():
            if old is None:
                self.children.pop(inode, None)
            else:
                self.entries[inode] = old
                if old.is_dir:
                    self.children.setdefault(inode, {})
        for inode, old in before.items():
            if old is not None:
                self.children[old.parent][old.name] = inode
        for old in before.values():
            if old is not None:
                self._index_guest(old)
        self.version, self.size = version, size

    # --- guests -----------------------------------------------------------------------------------------------------

    def _index_guest(self, entry: Entry) -> None:
        guest_id = guest_id_of(entry.name) if not entry.is_dir else None
        place = place_of(self._parts_of(entry.parent)) if guest_id is not None else None
        if guest_id is None or place is None:
            return
        other = self.guests.get(guest_id)
        if other is not None and other.inode != entry.inode:
            raise StoreRefusal(errno.EIO, f"guest {guest_id} is on node {other.node} and on node {place[0]}")
        self.guests[guest_id] = Guest(*place, entry.inode)

    def _unindex_guest(self, entry: Entry) -> None:
        guest_id = guest_id_of(entry.name) if not entry.is_dir else None
        if guest_id is not None and guest_id in self.guests and self.guests[guest_id].inode == entry.inode:
            del self.guests[guest_id]
