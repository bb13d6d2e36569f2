"""File system operations on metadata: lookups, attributes, listings, links and free space.

Every method runs with the mount's lock held. The kernel caches the results until `invalidation.py` invalidates them,
and for at most CACHE_S.
"""

from __future__ import annotations

import stat
from bisect import bisect_right
from collections.abc import Callable, Iterator
from typing import TypeVar

from cluster.replica.entry import ENTRIES_MAX, NAME_BYTES_MAX, ROOT, TREE_SIZE_MAX, Entry
from cluster.store.mount import attributes, protocol, virtual
from cluster.store.mount.backend import StoreBackend
from cluster.store.mount.handles import Handles
from cluster.store.mount.protocol import BLOCK_BYTES, Attributes, Request, directory_entry, entry_out
from cluster.store.mount.results import Deferred, after, decode_name
from cluster.store.mount.view import View

CACHE_S = 10
CACHE_MAX = 20_000
T = TypeVar("T")
FIRST_OFFSET = len((".", "..")) + len(virtual.NAMES)  # a tree entry's readdir offset is this plus its inode
Listed = tuple[Attributes | None, bytes]
NO_ATTRIBUTES = entry_out(protocol.no_inode(0))


class MetadataOperations:
    """A `node` is a FUSE node ID."""

    def __init__(self, backend: StoreBackend, view: View) -> None:
        self._backend, self._view = backend, view
        self._gid = attributes.group_id()
        self._handles = Handles()
        self._cache: dict[int, tuple[Entry, bool, Attributes]] = {}  # node → entry, writable, attributes

    @property
    def view(self) -> View:
        return self._view

    # --- requests ---------------------------------------------------------------------------------------------------

    def lookup(self, parent: int, name: bytes, caller: Request) -> Attributes | Deferred[Attributes]:
        text = decode_name(name)
        if self._view.hides(parent, text):
            return after(self._virtual(virtual.INODES[text], (parent,)), self._referenced)
        entry = self._view.child(parent, text)
        if entry is not None:
            return self._referenced(self._attributes(entry, self._view.node_of(entry.inode)))
        provisional = self._handles.find_provisional(parent, text)
        if provisional is not None:
            return self._referenced(self._provisional_attributes(provisional, caller.pid))
        return protocol.no_inode(CACHE_S)

    def getattr(self, node: int, caller: Request, handle: int = 0) -> Attributes | Deferred[Attributes]:
        if virtual.is_virtual(node):
            return self._virtual(node)
        if self._is_provisional(node):
            return self._provisional_attributes(node, caller.pid, handle)
        removed = self._view.removed(node)
        if removed is not None:
            kind = stat.S_IFDIR if removed.is_dir else stat.S_IFREG
            return self._pack(node, kind | 0o440, removed.size, removed.mtime_s, 0, st_ino(removed))
        return self._attributes(self._view.entry(node), node, caller.pid, handle)

    def forget(self, node: int, count: int) -> None:
        if self._view.forget(node, count):
            self._cache.pop(node, None)
            self._handles.forget(node)

    def readlink(self, node: int) -> bytes:
        return f"nodes/{self._backend.node_name}{virtual.LINKS[virtual.name_of(node)]}".encode()

    def readdir(self, node: int, offset: int, size: int, *, with_attributes: bool) -> bytes:
        """Offsets are derived from inodes, so they stay valid while the directory changes."""
        directory = self._view.entry(node)
        listed: list[bytes] = []
        for attrs, dirent in self._listing(directory, offset, with_attributes):
            size -= len(dirent)
            if size < 0:
                break
            listed.append(dirent)
            if attrs is not None:
                self._referenced(attrs)
        return b"".join(listed)

    def _listing(self, directory: Entry, offset: int, with_attributes: bool) -> Iterator[Listed]:
        tree = self._view.tree
        parent = tree.entries[directory.parent]
        fixed = [(".", st_ino(directory), stat.S_IFDIR), ("..", st_ino(parent), stat.S_IFDIR)]
        if directory.inode == ROOT:
            fixed += [(name, node, virtual.kind_of(node)) for name, node in virtual.INODES.items()]
        for position, (name, inode, kind) in enumerate(fixed[offset:], offset + 1):
            dirent = directory_entry(inode, position, name.encode(), kind)
            yield None, NO_ATTRIBUTES + dirent if with_attributes else dirent
        path, inodes = tree.path_of(directory.inode), self._view.inodes_in(directory.inode)
        for position in range(bisect_right(inodes, offset - FIRST_OFFSET), len(inodes)):
            inode = inodes[position]
            entry = tree.entries[inode]
            name, kind = entry.name, stat.S_IFDIR if entry.data is None else stat.S_IFREG
            if not path and name in virtual.INODES:
                continue
            dirent = directory_entry(st_ino(entry), inode + FIRST_OFFSET, name.encode(), kind)
            if with_attributes:
                attrs = self._attributes(entry, self._view.node_of(inode), path=f"{path}/{name}" if path else name)
                yield attrs, entry_out(attrs) + dirent
            else:
                yield None, dirent

    def statfs(self) -> bytes:
        tree = self._view.tree
        blocks, used = TREE_SIZE_MAX // BLOCK_BYTES, -(-tree.size // BLOCK_BYTES)
        free, files = max(0, blocks - used), max(0, ENTRIES_MAX - len(tree.entries))
        return protocol.STATFS_OUT.pack(
            blocks, free, free, ENTRIES_MAX, files, BLOCK_BYTES, NAME_BYTES_MAX, BLOCK_BYTES, 0
        )

    # --- node IDs -----------------------------------------------------------------------------------------------------

    def _is_provisional(self, node: int) -> bool:
        file = self._handles.provisional(node)
        return file is not None and not file.abandoned

    def _entry_or_removed(self, node: int) -> Entry:
        """A removed entry stays accessible while the kernel references it."""
        return self._view.removed(node) or self._view.entry(node)

    # --- attributes -------------------------------------------------------------------------------------------------

    def _referenced(self, attrs: Attributes) -> Attributes:
        self._view.add_lookup(attrs.node)
        return attrs

    def _attributes(
        self, entry: Entry, node: int, pid: int = 0, handle: int = 0, path: str | None = None
    ) -> Attributes:
        """The committed attributes, except that a writer sees the size of its own draft."""
        writable, writer = self._view.writable, self._handles.dirty_on(node)
        cached = self._cache.get(node)
        if cached is not None and cached[0] is entry and cached[1] == writable and writer is None:
            return cached[2]
        mode = attributes.mode_of(path or self._view.tree.path_of(entry.inode), is_dir=entry.is_dir, writable=writable)
        if writer is not None or self._view.is_alias(node):
            size = self._size_written(node, pid, handle, entry.size)
            return self._pack(node, mode, size, entry.mtime_s, 0, st_ino(entry))
        if len(self._cache) >= CACHE_MAX:
            self._cache.clear()
        attrs = self._pack(node, mode, entry.size, entry.mtime_s, CACHE_S, st_ino(entry))
        self._cache[node] = (entry, writable, attrs)
        return attrs

    def _provisional_attributes(self, node: int, pid: int, handle: int = 0) -> Attributes:
        file = self._handles.provisional(node)
        assert file is not None
        mode = attributes.mode_of(self._view.path(file.parent, file.name), is_dir=False, writable=True)
        return self._pack(node, mode, self._size_written(node, pid, handle, 0), 0, 0)

    def _size_written(self, node: int, pid: int, handle: int, committed: int) -> int:
        own = self._handles.find(handle) or (self._handles.dirty_on(node, pid) if pid else None)
        return len(own.buffer) if own is not None and own.buffer is not None else committed

    def _virtual(self, node: int, holds: tuple[int, ...] = ()) -> Attributes | Deferred[Attributes]:
        name = virtual.name_of(node)
        if name in virtual.LINKS:
            return self._pack(node, attributes.symlink_mode(writable=self._view.writable), 0, 0, CACHE_S)
        bits = attributes.VIRTUAL_WRITABLE if name == ".debug" else attributes.VIRTUAL_READ_ONLY
        return self._with_virtual_content(
            name, lambda content: self._pack(node, stat.S_IFREG | bits, len(content), 0, 0), holds
        )

    def _with_virtual_content(self, name: str, then: Callable[[bytes], T], holds: tuple[int, ...] = ()) -> Deferred[T]:
        """Virtual files depend on state that only the event loop may access."""

        async def generate() -> bytes:
            return self._backend.virtual(name)

        return Deferred(generate, then, holds)

    def _pack(
        self, node: int, mode: int, size: int, mtime_s: int, cache_s: int, inode: int | None = None
    ) -> Attributes:
        """A virtual or provisional file uses its node ID as its inode number."""
        inode = node if inode is None else inode
        return protocol.pack_attributes(node, inode, mode, size, mtime_s, self._gid, cache_s)


def st_ino(entry: Entry) -> int:
    """The tree's root is 0, which is not a valid inode number."""
    return entry.inode + 1
