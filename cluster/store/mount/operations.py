"""File system operations that change names and attributes. Each returns once its command is committed."""

from __future__ import annotations

import errno
from collections.abc import Callable
from dataclasses import dataclass

from cluster.replica.operations import Mkdir, Remove, Rename, Touch
from cluster.store.mount import attributes, virtual
from cluster.store.mount.file_operations import FileOperations
from cluster.store.mount.handles import Handle
from cluster.store.mount.protocol import Attributes, Request
from cluster.store.mount.results import Deferred, Failure, after


@dataclass(frozen=True, slots=True)
class AttributeChange:
    """The attributes to set. None leaves one unchanged."""

    mode: int | None
    uid: int | None
    gid: int | None
    size: int | None
    mtime_s: int | None


class StoreFileSystem(FileOperations):
    """The complete file system, with one method for each FUSE request."""

    # --- attributes -------------------------------------------------------------------------------------------------

    def setattr(
        self, node: int, change: AttributeChange, number: int, caller: Request
    ) -> Attributes | Deferred[Attributes]:
        """`number` is the file handle, or 0 for a call by path."""
        if virtual.is_virtual(node):
            return self.getattr(node, caller)
        path, is_dir = self._path_of(node)
        self._check_allowed(path, is_dir, change)
        handle = self._handles.get(number) if number else None
        if change.size is not None:
            self._check_space(node, change.size)
            truncated = handle or Handle(node, caller.uid, caller.pid, path)
            draft = self._truncate(truncated, change.size)
            if handle is None:
                draft.mtime_s = change.mtime_s
                return after(self._flush(truncated, holds=(node,)), lambda _: self.getattr(node, caller))
        if change.mtime_s is not None:
            writer = handle or self._handles.dirty_on(node)
            if writer is not None and writer.draft is not None:
                writer.draft.mtime_s = change.mtime_s
            elif change.mtime_s == 0:
                return self._unlock(node, path, caller)
            else:
                touched = Touch(path, change.mtime_s)
                return self._propose([touched], caller.uid, lambda: self.getattr(node, caller, number), holds=(node,))
        return self.getattr(node, caller, number)

    def _check_allowed(self, path: str, is_dir: bool, change: AttributeChange) -> None:
        """The path determines the owner and mode, so they can only be set to their existing values."""
        if change.mode is not None and not attributes.accepts_mode(path, change.mode, is_dir=is_dir):
            raise Failure(errno.EPERM)
        if change.uid not in (None, 0) or change.gid not in (None, self._gid):
            raise Failure(errno.EPERM)

    def _unlock(self, node: int, path: str, caller: Request) -> Deferred[Attributes]:
        """As in pmxcfs, setting a lock's mtime to 0 requests its removal if it has expired."""

        def then(is_lock: bool) -> Attributes | Deferred[Attributes]:
            if is_lock:
                raise Failure(errno.EACCES)
            return self._propose([Touch(path, 0)], caller.uid, lambda: self.getattr(node, caller), holds=(node,))

        return Deferred(lambda: self._backend.unlock(path, caller.uid), then, holds=(node,))

    # --- names ------------------------------------------------------------------------------------------------------

    def mkdir(self, parent: int, name: bytes, caller: Request) -> Deferred[Attributes]:
        mkdir = Mkdir(self._view.path(parent, self._writable_name(parent, name)))
        return self._propose([mkdir], caller.uid, lambda: self.lookup(parent, name, caller), holds=(parent,))

    def unlink(self, parent: int, name: bytes, caller: Request) -> Deferred[None] | None:
        text = self._writable_name(parent, name)
        path, provisional = self._view.path(parent, text), self._handles.find_provisional(parent, text)
        if provisional is not None:
            self._handles.abandon(provisional)
            self._mark_unlinked(provisional, path)
        entry = self._view.child(parent, text)
        if provisional is not None and entry is None:
            return None
        node = self._view.find_node(entry.inode) if entry is not None else None
        return self._propose([Remove(path)], caller.uid, lambda: self._mark_unlinked(node, path), holds=(parent,))

    def _mark_unlinked(self, node: int | None, path: str) -> None:
        """A file that was renamed to make way for another, as editors do, counts as replaced and not as temporary."""
        for handle in self._handles.of(node) if node is not None else ():
            if handle.opened_as != path and self._view.tree.read(handle.opened_as) is not None:
                handle.path = handle.opened_as
            else:
                handle.unlinked = True

    def rmdir(self, parent: int, name: bytes, caller: Request) -> Deferred[None]:
        text = self._writable_name(parent, name)
        entry = self._view.child(parent, text)
        if entry is not None and self._handles.has_provisional(self._view.node_of(entry.inode)):
            raise Failure(errno.ENOTEMPTY)
        return self._propose([Remove(self._view.path(parent, text))], caller.uid, lambda: None, holds=(parent,))

    def rename(
        self, parent: int, name: bytes, new_parent: int, new_name: bytes, caller: Request
    ) -> Deferred[None] | None:
        old, new = self._writable_name(parent, name), self._writable_name(new_parent, new_name)
        holds = (parent, new_parent)

        def rename() -> Deferred[None]:
            replaced = self._handles.find_provisional(new_parent, new)
            renamed = Rename(self._view.path(parent, old), self._view.path(new_parent, new))
            return self._propose(
                [renamed], caller.uid, lambda: self._handles.abandon(replaced) if replaced is not None else None, holds
            )

        moved = self._handles.find_provisional(parent, old)
        writers = [file for file in self._handles.of(moved) if file.dirty] if moved is not None else []
        return self._flush_all(writers, rename, holds)

    def _flush_all(
        self, handles: list[Handle], then: Callable[[], Deferred[None]], holds: tuple[int, ...]
    ) -> Deferred[None] | None:
        """A provisional file must be committed before it can be renamed."""
        if not handles:
            return then()
        return after(self._flush(handles[0], holds), lambda _: self._flush_all(handles[1:], then, holds))

    def _path_of(self, node: int) -> tuple[str, bool]:
        """A file's or directory's path, and whether it is a directory."""
        file = self._handles.provisional(node)
        if file is not None and not file.abandoned:
            return self._view.path(file.parent, file.name), False
        entry = self._view.entry(node)
        return self._view.tree.path_of(entry.inode), entry.is_dir
