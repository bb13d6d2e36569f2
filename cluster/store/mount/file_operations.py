"""File system operations on open files.

Writes are buffered in their handle and committed at a flush, so a successful `close` is the acknowledgement. Writers
bypass the page cache, so other processes see nothing before that.
"""

from __future__ import annotations

import errno
import os
import threading
from collections.abc import Callable, Sequence
from typing import TypeVar

from cluster.errors import StoreRefusal
from cluster.replica.entry import ENTRIES_MAX, FILE_SIZE_MAX, TREE_SIZE_MAX
from cluster.replica.operations import AnyOperation, Write
from cluster.store.mount import virtual
from cluster.store.mount.backend import StoreBackend
from cluster.store.mount.commits import Committer
from cluster.store.mount.drafts import Draft, KnownContent, check_replaceable
from cluster.store.mount.handles import READING, Handle
from cluster.store.mount.protocol import DIRECT_IO, KEEP_CACHE, NO_FLUSH, Attributes, Request
from cluster.store.mount.read_operations import MetadataOperations
from cluster.store.mount.results import Deferred, Failure, decode_name
from cluster.store.mount.view import View

T = TypeVar("T")
Opened = tuple[int, int]  # handle number, open flags for the kernel
WRITING = os.O_WRONLY | os.O_RDWR
# Readers have nothing to commit, so their close needs no flush.
OPEN_TO_READ: Opened = (READING, KEEP_CACHE | NO_FLUSH)
OPEN_TO_READ_UNCACHED: Opened = (READING, DIRECT_IO | NO_FLUSH)


class FileOperations(MetadataOperations):
    def __init__(self, backend: StoreBackend, view: View, lock: threading.Lock) -> None:
        super().__init__(backend, view)
        self._committer = Committer(backend, view, self._handles, lock)

    # --- requests ---------------------------------------------------------------------------------------------------

    def open(self, node: int, flags: int, caller: Request) -> Opened | Deferred[Opened]:
        if virtual.is_virtual(node):
            return self._with_virtual_content(
                virtual.name_of(node),
                lambda content: (self._handles.open(Handle(node, caller.uid, virtual=content)), DIRECT_IO),
            )
        self._check_file(node)
        if not flags & WRITING:
            return OPEN_TO_READ_UNCACHED if self._is_provisional(node) or self._view.is_alias(node) else OPEN_TO_READ
        self._check_writable()
        handle = _writer(node, flags, caller, self._content(node))
        # After ESTALE for a deleted file, the kernel looks up the name again.
        handle.path = handle.opened_as = self._committer.target(handle, only_appends=False)
        return self._handles.open(handle), DIRECT_IO

    def create(
        self, parent: int, name: bytes, flags: int, caller: Request
    ) -> tuple[Attributes, Opened] | Deferred[tuple[Attributes, Opened]]:
        text = self._writable_name(parent, name)
        self._check_new(parent, text)
        handle = _writer(0, flags, caller, b"")
        handle.path = handle.opened_as = self._view.path(parent, text)
        if flags & os.O_EXCL:
            handle.draft = None
            write = Write(handle.path, b"", create=True)
            return self._propose([write], caller.uid, lambda: self._opened(parent, text, handle), holds=(parent,))
        if self._view.child(parent, text) is not None:  # another node has just created it
            return self._opened(parent, text, handle)
        handle.inode = self._handles.make_provisional(parent, text)
        handle.draft = handle.draft or Draft()
        opened = self._handles.open(handle), DIRECT_IO
        return self._referenced(self._provisional_attributes(handle.inode, caller.pid)), opened

    def _opened(self, parent: int, name: str, handle: Handle) -> tuple[Attributes, Opened]:
        entry = self._view.child(parent, name)
        if entry is None:
            raise Failure(errno.ENOENT)
        if entry.is_dir:
            raise Failure(errno.EISDIR)
        handle.inode = self._view.node_of(entry.inode)
        opened = self._handles.open(handle), DIRECT_IO
        return self._referenced(self._attributes(entry, handle.inode)), opened

    def read(self, node: int, number: int, offset: int, size: int) -> bytes:
        handle = self._handles.get(number) if number != READING else None
        if handle is not None and handle.virtual is not None:
            return handle.virtual[offset : offset + size]
        content = self._content(node) if handle is None or handle.buffer is None else handle.buffer
        if handle is not None and handle.known is not None:
            handle.known.read(content, offset, size)
        return bytes(content[offset : offset + size])

    def write(self, number: int, offset: int, data: memoryview, flags: int) -> int | Deferred[int]:
        handle = self._handles.get(number)
        if handle.virtual is not None:
            return self._write_virtual(handle, offset, bytes(data))
        self._check_writable()
        handle.check_outcome()
        if handle.own is not None and not handle.dirty and not handle.unlinked:  # shells ignore errors of close()
            check_replaceable(self._view.tree.find(self._committer.target(handle, only_appends=False)), handle.own)
        if flags & os.O_APPEND:  # the kernel's offset is its cached size, which may be out of date
            self._append(handle, data)
        else:
            self._write_at(handle, offset, data)
        return len(data)

    def _append(self, handle: Handle, data: memoryview) -> None:
        current = self._current(handle, only_appends=True)
        size = len(current if handle.own is None else handle.own)
        if (latest := handle.draft or handle.in_flight) is not None:
            size = len(latest.content)
            if latest.only_appends and handle.in_flight is None:
                size += len(current) - len(latest.base)
        self._check_space(handle.inode, size + len(data))
        self._draft(handle, current).append(data)
        handle.known = None

    def _write_at(self, handle: Handle, offset: int, data: memoryview) -> None:
        current = self._current(handle)
        self._check_space(handle.inode, offset + len(data))
        if handle.known is not None and not handle.unlinked:
            handle.known.write(handle.visible(current), offset, data)
        self._draft(handle, current).write(offset, data)

    def _truncate(self, handle: Handle, size: int) -> Draft:
        current = self._current(handle)
        if handle.known is not None and not handle.unlinked:
            handle.known.truncate(handle.visible(current), size)
        draft = self._draft(handle, current)
        draft.truncate(size)
        return draft

    def flush(self, number: int) -> Deferred[None] | None:
        """Also fsync: both acknowledge everything written so far."""
        return self._flush(self._handles.get(number)) if number != READING else None

    def release(self, number: int) -> None:
        if number != READING:
            self._handles.close(number)

    # --- proposing --------------------------------------------------------------------------------------------------

    def _propose(
        self,
        operations: Sequence[AnyOperation],
        uid: int,
        then: Callable[[], T | Deferred[T]],
        holds: tuple[int, ...] = (),
    ) -> Deferred[T]:
        """Defer the reply until the change is committed."""
        self._check_writable()
        return Deferred(lambda: self._committer.propose(operations, uid), lambda _: then(), holds)

    def _flush(self, handle: Handle, holds: tuple[int, ...] = ()) -> Deferred[None] | None:
        if not handle.dirty or handle.unlinked:
            return None
        return Deferred(lambda: self._committer.flush(handle), lambda _: None, holds)

    def _write_virtual(self, handle: Handle, offset: int, data: bytes) -> Deferred[int]:
        if virtual.name_of(handle.inode) != ".debug" or offset or data[:2] not in (b"0\n", b"1\n"):
            raise Failure(errno.EIO)

        async def work() -> None:
            self._backend.set_debug(data[:1] == b"1")

        return Deferred(work, lambda _: len(data))

    # --- early checks -------------------------------------------------------------------------------------------------

    def _check_writable(self) -> None:
        if not self._view.writable:
            raise Failure(errno.EACCES)

    def _writable_name(self, parent: int, name: bytes) -> str:
        """Decode the name. The directory must exist, and the name must not be a virtual file's."""
        text = decode_name(name)
        self._view.entry(parent)
        if self._view.hides(parent, text):
            raise Failure(errno.EACCES)
        return text

    def _check_new(self, parent: int, name: str) -> None:
        """Fail at the open if the commit would fail, because few programs check the result of close()."""
        self._check_writable()
        tree = self._view.tree
        try:
            tree.check_guest(self._view.entry(parent), name)
        except StoreRefusal as refusal:
            raise Failure(refusal.errno) from refusal
        if len(tree.entries) >= ENTRIES_MAX:
            raise Failure(errno.ENOSPC)

    def _check_space(self, node: int, size: int) -> None:
        if size > FILE_SIZE_MAX:
            raise Failure(errno.EFBIG)
        tree = self._view.tree
        entry = tree.entries.get(self._view.inode_of(node)) if self._handles.provisional(node) is None else None
        if tree.size - (entry.size if entry is not None else 0) + size > TREE_SIZE_MAX:
            raise Failure(errno.ENOSPC)

    # --- contents ---------------------------------------------------------------------------------------------------

    def _check_file(self, node: int) -> None:
        if not self._is_provisional(node) and self._entry_or_removed(node).is_dir:
            raise Failure(errno.EISDIR)

    def _content(self, node: int) -> bytes:
        """The committed content, which is empty for a provisional file."""
        return b"" if self._is_provisional(node) else self._entry_or_removed(node).data or b""

    def _current(self, handle: Handle, *, only_appends: bool = False) -> bytes:
        """The committed content that a write would change. Fails already here if the file is gone, because shells
        report an error of write() but not of close()."""
        if handle.unlinked:
            return b"" if self._handles.provisional(handle.inode) is not None else self._content(handle.inode)
        return self._view.tree.read(self._committer.target(handle, only_appends=only_appends)) or b""

    def _draft(self, handle: Handle, current: bytes) -> Draft:
        if handle.draft is None:
            base = current if handle.own is None else handle.own
            if handle.in_flight is not None:
                base = bytes(handle.in_flight.content)
            is_whole = handle.own is not None
            handle.draft = Draft(base, replaces=is_whole, guarded=is_whole)
        return handle.draft


def _writer(node: int, flags: int, caller: Request, current: bytes) -> Handle:
    handle = Handle(node, caller.uid, caller.pid)
    if flags & os.O_TRUNC:
        handle.draft, handle.own = Draft(replaces=True, guarded=bool(flags & os.O_APPEND)), b""
        handle.draft.base = current
    elif not flags & os.O_APPEND:
        handle.known = KnownContent(current)
    return handle
