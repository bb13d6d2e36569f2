"""The configuration tree: versioned files and directories, changed only by `apply`.

The same commands in the same order give the same tree on every node, including the inode numbers: as in pmxcfs, an
entry's inode is the tree's version at its creation.
"""

from __future__ import annotations

import errno

from msgspec.structs import replace

from cluster.errors import StoreRefusal
from cluster.replica import locks
from cluster.replica.entries import TreeIndex
from cluster.replica.entry import (
    ENTRIES_MAX,
    FILE_SIZE_MAX,
    NAME_BYTES_MAX,
    ROOT,
    TREE_SIZE_MAX,
    Applied,
    Entry,
    PathChange,
    clean,
    parts_of,
)
from cluster.replica.guests import guest_id_of, place_of
from cluster.replica.operations import (
    AnyOperation,
    Command,
    Expect,
    Expire,
    Holding,
    Mkdir,
    Remove,
    Rename,
    Touch,
    Write,
    digest_of,
)

__all__ = [
    "ENTRIES_MAX", "FILE_SIZE_MAX", "NAME_BYTES_MAX", "ROOT", "TREE_SIZE_MAX",
    "AnyOperation", "Applied", "Entry", "PathChange", "Tree",
]  # fmt: skip


class Tree(TreeIndex):
    """The tree in memory. `version` decreases only when a refused command is rolled back."""

    def apply(self, command: Command) -> Applied:
        """Apply a command atomically. Raises StoreRefusal, and leaves the tree unchanged, if any operation fails."""
        version, size = self.version, self.size
        self._undo = {}
        paths: dict[str, PathChange] = {}
        try:
            for operation in command.operations:
                for change in self._apply_operation(operation, command):
                    paths[change.path] = change
        except StoreRefusal:
            self._roll_back(version, size)
            raise
        touched = self._undo
        self._undo = {}
        if touched:
            root = self.entries[ROOT]
            self.entries[ROOT] = replace(
                root, version=self.version, writer=command.node_id, mtime_s=command.time_ms // 1000
            )
        written = tuple(self.entries[inode] for inode in touched if inode in self.entries)
        removed = tuple(inode for inode, old in touched.items() if inode not in self.entries and old is not None)
        before = tuple(old for old in touched.values() if old is not None)
        return Applied(written, removed, tuple(paths.values()), before)

    def _apply_operation(self, operation: AnyOperation, command: Command) -> list[PathChange]:
        if isinstance(operation, Write):
            return self._write(operation, command)
        if isinstance(operation, Mkdir):
            return self._mkdir(operation, command)
        if isinstance(operation, Rename):
            return self._rename(operation, command)
        if isinstance(operation, Remove):
            return self._remove(operation)
        if isinstance(operation, Touch):
            return self._touch(operation, command)
        if isinstance(operation, Expire):
            return self._expire(operation)
        self._check(operation)
        return []

    def _write(self, operation: Write, command: Command) -> list[PathChange]:
        if len(operation.data) > FILE_SIZE_MAX:
            raise StoreRefusal(errno.EFBIG, f"{operation.path} would be larger than {FILE_SIZE_MAX} bytes")
        parent, name = self._resolve_parent(operation.path)
        self.check_guest(parent, name)
        inode = self.children[parent.inode].get(name)
        old = self.entries[inode] if inode is not None else None
        if old is not None and old.is_dir:
            raise StoreRefusal(errno.EISDIR, f"{operation.path} is a directory")
        if old is not None and operation.create:
            raise StoreRefusal(errno.EEXIST, f"{operation.path} exists already")
        if self.size - (old.size if old else 0) + len(operation.data) > TREE_SIZE_MAX:
            raise StoreRefusal(errno.ENOSPC, f"the store is full ({TREE_SIZE_MAX} bytes)")
        self.version += 1
        entry = Entry(
            old.inode if old else self.version, parent.inode, name, self.version, command.node_id,
            command.time_ms // 1000, operation.data, self.version,
        )  # fmt: skip
        self._put(entry)
        return [PathChange(clean(operation.path), "file")]

    def _mkdir(self, operation: Mkdir, command: Command) -> list[PathChange]:
        changes: list[PathChange] = []
        if operation.parents:
            parts = parts_of(operation.path)
            for depth in range(1, len(parts)):
                ancestor = "/".join(parts[:depth])
                if self.find(ancestor) is None:
                    changes += self._mkdir(Mkdir(ancestor), command)
        parent, name = self._resolve_parent(operation.path)
        inode = self.children[parent.inode].get(name)
        if inode is not None:
            if operation.parents and self.entries[inode].is_dir:
                return changes
            raise StoreRefusal(errno.EEXIST, f"{operation.path} exists already")
        self.version += 1
        self._put(Entry(self.version, parent.inode, name, self.version, command.node_id, command.time_ms // 1000, None))
        return [*changes, PathChange(clean(operation.path), "dir")]

    def _rename(self, operation: Rename, command: Command) -> list[PathChange]:
        source = self._existing(operation.source)
        if source.is_dir and self.children[source.inode]:
            raise StoreRefusal(errno.ENOTEMPTY, f"{operation.source} is a directory that is not empty")
        if self._lock(operation.source) is not None:
            raise StoreRefusal(errno.EACCES, f"{operation.source} is a lock, which cannot be renamed")
        parent, name = self._resolve_parent(operation.target)
        if not source.is_dir:
            self.check_guest(parent, name, source)
        if parent.inode == source.inode:
            raise StoreRefusal(errno.EINVAL, f"{operation.source} cannot be moved into itself")
        inode = self.children[parent.inode].get(name)
        if inode == source.inode:
            return []
        if inode is not None:
            self._check_replace(source, self.entries[inode], operation.target)
            self._drop(self.entries[inode])
        self.version += 1
        self._put(
            replace(
                source, parent=parent.inode, name=name, version=self.version, writer=command.node_id,
                mtime_s=command.time_ms // 1000,
            )
        )  # fmt: skip
        kind = "dir" if source.is_dir else "file"
        return [PathChange(clean(operation.source), "removed"), PathChange(clean(operation.target), kind)]

    def _check_replace(self, source: Entry, target: Entry, path: str) -> None:
        if target.is_dir and not source.is_dir:
            raise StoreRefusal(errno.EISDIR, f"{path} is a directory")
        if source.is_dir and not target.is_dir:
            raise StoreRefusal(errno.ENOTDIR, f"{path} is a file")
        if target.is_dir and self.children[target.inode]:
            raise StoreRefusal(errno.ENOTEMPTY, f"{path} is a directory that is not empty")

    def _remove(self, operation: Remove) -> list[PathChange]:
        if operation.missing_ok and self.find(operation.path) is None:
            return []
        entry = self._existing(operation.path)
        if entry.is_dir and self.children[entry.inode]:
            raise StoreRefusal(errno.ENOTEMPTY, f"{operation.path} is a directory that is not empty")
        self.version += 1
        self._drop(entry)
        return [PathChange(clean(operation.path), "removed")]

    def _touch(self, operation: Touch, command: Command) -> list[PathChange]:
        entry = self._existing(operation.path)
        if self._lock(operation.path) is not None and (
            command.node_id != entry.writer or operation.mtime_s < entry.mtime_s
        ):
            raise StoreRefusal(
                errno.EACCES, f"{operation.path} is a lock held by another node, or refreshed to the past"
            )
        self.version += 1
        self._put(replace(entry, version=self.version, writer=command.node_id, mtime_s=operation.mtime_s))
        return [PathChange(clean(operation.path), "dir" if entry.is_dir else "file")]

    def _expire(self, operation: Expire) -> list[PathChange]:
        entry = self._lock(operation.path)
        if entry is None or entry.version != operation.version:
            raise StoreRefusal(errno.ESTALE, f"the lock {operation.path} was replaced or refreshed")
        return self._remove(Remove(operation.path))

    def _check(self, condition: Expect | Holding) -> None:
        """Evaluate a precondition."""
        if isinstance(condition, Holding):
            entry = self._lock(condition.lock)
            if entry is None or entry.inode != condition.token:
                raise StoreRefusal(errno.ESTALE, f"the lock {condition.lock} was lost meanwhile")
            return
        data = self.read(condition.path)
        actual = digest_of(data) if data is not None else ""
        if actual != condition.digest:
            raise StoreRefusal(errno.ESTALE, f"{condition.path} was changed by someone else; read it again")

    # --- path resolution ----------------------------------------------------------------------------------------------

    def _existing(self, path: str) -> Entry:
        entry = self.find(path)
        if entry is None:
            raise StoreRefusal(errno.ENOENT, f"{path} does not exist")
        if entry.inode == ROOT:
            raise StoreRefusal(errno.EACCES, "the root of the store cannot be changed")
        return entry

    def _resolve_parent(self, path: str) -> tuple[Entry, str]:
        """The parent directory and the validated name."""
        parts = parts_of(path)
        if not parts:
            raise StoreRefusal(errno.EACCES, "the root of the store cannot be changed")
        parent = self.find("/".join(parts[:-1]))
        if parent is None:
            raise StoreRefusal(errno.ENOENT, f"{'/'.join(parts[:-1])} does not exist")
        if not parent.is_dir:
            raise StoreRefusal(errno.ENOTDIR, f"{'/'.join(parts[:-1])} is a file")
        return parent, parts[-1]

    def _lock(self, path: str) -> Entry | None:
        entry = self.find(path)
        return entry if entry is not None and locks.is_lock(clean(path).split("/"), is_dir=entry.is_dir) else None

    def check_guest(self, parent: Entry, name: str, moved: Entry | None = None) -> None:
        """Refuse a second configuration of a guest. A rename of its own configuration is how a guest moves."""
        guest_id = guest_id_of(name)
        known = self.guests.get(guest_id) if guest_id is not None else None
        place = place_of(self._parts_of(parent.inode)) if known is not None else None
        if known is None or place is None or place == (known.node, known.kind):
            return
        if moved is None or moved.inode != known.inode:
            raise StoreRefusal(errno.EEXIST, f"guest {guest_id} exists already, on node {known.node}")
