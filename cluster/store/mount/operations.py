"""The file system whole: what changes names and attributes, on top of `file_operations.py` and `read_operations.py`.

Every change of a name is a proposal of its own, and the call returns when a majority of the nodes has it on disk.
"""

from __future__ import annotations

import errno
from collections.abc import Callable
from dataclasses import dataclass

from cluster.replica.operations import Mkdir, Remove, Rename, Touch
from cluster.store.mount import attributes, virtual
from cluster.store.mount.answers import Failure, Later, after
from cluster.store.mount.file_operations import WritingFileSystem
from cluster.store.mount.handles import Handle
from cluster.store.mount.protocol import Attributes, Request


@dataclass(frozen=True, slots=True)
class Change:
    """What is to be set of an inode's attributes; None: leave it."""

    mode: int | None
    uid: int | None
    gid: int | None
    size: int | None
    mtime_s: int | None


class StoreFileSystem(WritingFileSystem):
    """Requests of the kernel, one method each. Knows the store through `StoreDoor` and `View` only."""

    # --- attributes -------------------------------------------------------------------------------------------------

    def setattr(self, node: int, change: Change, number: int, asker: Request) -> Attributes | Later[Attributes]:
        """`number` is of the open file through which it is asked, 0 where it is asked by name."""
        if virtual.is_virtual(node):
            return self.getattr(node, asker)
        path, is_dir = self._path_of(node)
        self._check_allowed(path, is_dir, change)
        handle = self._handles.get(number) if number else None
        if change.size is not None:
            self._check_room(node, change.size)
            truncated = handle or Handle(node, asker.uid, asker.pid, path)
            draft = self._truncate(truncated, change.size)
            if handle is None:
                draft.mtime_s = change.mtime_s
                return after(self._flush(truncated, holds=(node,)), lambda _: self.getattr(node, asker))
        if change.mtime_s is not None:
            writer = handle or self._handles.dirty_on(node)
            if writer is not None and writer.draft is not None:
                writer.draft.mtime_s = change.mtime_s
            elif change.mtime_s == 0:
                return self._unlock(node, path, asker)
            else:
                touched = Touch(path, change.mtime_s)
                return self._propose([touched], asker.uid, lambda: self.getattr(node, asker, number), holds=(node,))
        return self.getattr(node, asker, number)

    def _check_allowed(self, path: str, is_dir: bool, change: Change) -> None:
        """Owners and modes follow from the path: they may be set to what they are."""
        if change.mode is not None and not attributes.accepts_mode(path, change.mode, is_dir=is_dir):
            raise Failure(errno.EPERM)
        if change.uid not in (None, 0) or change.gid not in (None, self._gid):
            raise Failure(errno.EPERM)

    def _unlock(self, node: int, path: str, asker: Request) -> Later[Attributes]:
        """The time 0 asks for the end of a lock, and is a time like another for everything else."""

        def then(is_lock: bool) -> Attributes | Later[Attributes]:
            if is_lock:
                raise Failure(errno.EACCES)
            return self._propose([Touch(path, 0)], asker.uid, lambda: self.getattr(node, asker), holds=(node,))

        return Later(lambda: self._door.unlock(path, asker.uid), then, holds=(node,))

    # --- names ------------------------------------------------------------------------------------------------------

    def mkdir(self, parent: int, name: bytes, asker: Request) -> Later[Attributes]:
        made = Mkdir(self._view.path(parent, self._changeable(parent, name)))
        return self._propose([made], asker.uid, lambda: self.lookup(parent, name, asker), holds=(parent,))

    def unlink(self, parent: int, name: bytes, asker: Request) -> Later[None] | None:
        text = self._changeable(parent, name)
        path, waiting = self._view.path(parent, text), self._handles.find_waiting(parent, text)
        if waiting is not None:
            self._handles.abandon(waiting)
            self._mark_unlinked(waiting, path)
        entry = self._view.child(parent, text)
        if waiting is not None and entry is None:
            return None
        node = self._view.find_node(entry.inode) if entry is not None else None
        return self._propose([Remove(path)], asker.uid, lambda: self._mark_unlinked(node, path), holds=(parent,))

    def _mark_unlinked(self, node: int | None, path: str) -> None:
        """A file that was renamed to make way for another, as editors do, counts as replaced and not as temporary."""
        for handle in self._handles.of(node) if node is not None else ():
            if handle.opened_as != path and self._view.tree.read(handle.opened_as) is not None:
                handle.path = handle.opened_as
            else:
                handle.unlinked = True

    def rmdir(self, parent: int, name: bytes, asker: Request) -> Later[None]:
        text = self._changeable(parent, name)
        entry = self._view.child(parent, text)
        if entry is not None and self._handles.waits_in(self._view.node_of(entry.inode)):
            raise Failure(errno.ENOTEMPTY)
        return self._propose([Remove(self._view.path(parent, text))], asker.uid, _done, holds=(parent,))

    def rename(self, parent: int, name: bytes, new_parent: int, new_name: bytes, asker: Request) -> Later[None] | None:
        old, new = self._changeable(parent, name), self._changeable(new_parent, new_name)
        holds = (parent, new_parent)

        def rename() -> Later[None]:
            replaced = self._handles.find_waiting(new_parent, new)
            renamed = Rename(self._view.path(parent, old), self._view.path(new_parent, new))
            return self._propose(
                [renamed], asker.uid, lambda: self._handles.abandon(replaced) if replaced is not None else None, holds
            )

        moved = self._handles.find_waiting(parent, old)
        writers = [one for one in self._handles.of(moved) if one.dirty] if moved is not None else []
        return self._flush_all(writers, rename, holds)

    def _flush_all(
        self, handles: list[Handle], then: Callable[[], Later[None]], holds: tuple[int, ...]
    ) -> Later[None] | None:
        """What is moved is first made, with what was written to it so far."""
        if not handles:
            return then()
        return after(self._flush(handles[0], holds), lambda _: self._flush_all(handles[1:], then, holds))

    def _path_of(self, node: int) -> tuple[str, bool]:
        """A file's or directory's path, and whether it is a directory."""
        one = self._handles.provisional(node)
        if one is not None and not one.abandoned:
            return self._view.path(one.parent, one.name), False
        entry = self._view.entry(node)
        return self._view.tree.path_of(entry.inode), entry.is_dir


def _done() -> None:
    return None
