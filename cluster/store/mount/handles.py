"""Open files and their uncommitted writes. Read-only opens of regular files share the handle number `READING`.

A file created without O_EXCL is *provisional*: it exists only on this node until its first flush commits it together
with its content. If it is unlinked before that, it is *abandoned*.
"""

from __future__ import annotations

import asyncio
import errno
from dataclasses import dataclass, field

from cluster.store.mount.drafts import Draft, KnownContent
from cluster.store.mount.results import Failure

READING = 0


@dataclass(slots=True)
class Handle:
    """One open file, which duplicated and inherited descriptors share."""

    inode: int  # the FUSE node ID
    uid: int
    pid: int = 0
    path: str = ""  # at the open or the last flush
    opened_as: str = ""  # the path at the open
    virtual: bytes | None = None
    in_flight: Draft | None = None  # the writes that are being committed
    draft: Draft | None = None  # the writes after those
    own: bytes | None = None  # only if opened with O_TRUNC: the content that this handle last committed
    known: KnownContent | None = None  # not with O_TRUNC or O_APPEND
    unlinked: bool = False  # through this mount: as on a local disk, the file stays usable and is then discarded
    outcome_unknown: bool = False
    flushing: asyncio.Lock = field(default_factory=asyncio.Lock)

    @property
    def dirty(self) -> bool:
        return self.draft is not None or self.in_flight is not None

    @property
    def buffer(self) -> bytearray | None:
        """The content as this handle sees it, if it has uncommitted writes."""
        latest = self.draft or self.in_flight
        return latest.content if latest is not None else None

    def visible(self, committed: bytes) -> bytes | bytearray:
        return committed if self.buffer is None else self.buffer

    def check_outcome(self) -> None:
        """The error is permanent because the first one may have gone to a child process, which ignored it."""
        if self.outcome_unknown:
            raise Failure(errno.EIO)

    def begin_flush(self) -> Draft | None:
        self.check_outcome()
        self.in_flight, self.draft = self.draft, None
        return self.in_flight

    def fail_flush(self, failed: Draft, *, is_unknown: bool) -> None:
        """Keep the writes for the next flush, unless that could apply them twice."""
        self.outcome_unknown = is_unknown and not failed.replaces
        if self.draft is not None:
            failed.extend(self.draft)
        self.in_flight, self.draft = None, failed


@dataclass(slots=True)
class Provisional:
    parent: int  # the directory's FUSE node ID
    name: str
    abandoned: bool = False


class Handles:
    """All open handles and provisional files, by number."""

    FIRST_PROVISIONAL = 1 << 61

    def __init__(self) -> None:
        self._handles: dict[int, Handle] = {}
        self._of_inode: dict[int, list[Handle]] = {}
        self._next = 1
        self._next_provisional = self.FIRST_PROVISIONAL
        self._provisional: dict[int, Provisional] = {}
        self._by_name: dict[tuple[int, str], int] = {}

    def open(self, handle: Handle) -> int:
        number = self._next
        self._next += 1
        self._handles[number] = handle
        self._of_inode.setdefault(handle.inode, []).append(handle)
        return number

    def get(self, number: int) -> Handle:
        """Raises Failure (EBADF) for an unknown number."""
        try:
            return self._handles[number]
        except KeyError:
            raise Failure(errno.EBADF) from None

    def find(self, number: int) -> Handle | None:
        return self._handles.get(number)

    def close(self, number: int) -> None:
        handle = self._handles.pop(number, None)
        if handle is None:
            return
        others = [other for other in self._of_inode[handle.inode] if other is not handle]
        if others:
            self._of_inode[handle.inode] = others
        else:
            del self._of_inode[handle.inode]
            self.abandon(handle.inode)  # a file that is still provisional was never committed

    def of(self, inode: int) -> list[Handle]:
        return self._of_inode.get(inode, [])

    def dirty_on(self, inode: int, pid: int | None = None) -> Handle | None:
        """A handle with uncommitted writes; only of process `pid` when that is given."""
        if inode not in self._of_inode:
            return None
        return next((file for file in self.of(inode) if file.dirty and (pid is None or file.pid == pid)), None)

    # --- provisional files ------------------------------------------------------------------------------------------

    def make_provisional(self, parent: int, name: str) -> int:
        inode = self._next_provisional
        self._next_provisional += 1
        self._provisional[inode] = Provisional(parent, name)
        self._by_name[(parent, name)] = inode
        return inode

    def provisional(self, inode: int) -> Provisional | None:
        """Includes abandoned files."""
        return self._provisional.get(inode)

    def find_provisional(self, parent: int, name: str) -> int | None:
        return self._by_name.get((parent, name))

    def has_provisional(self, parent: int) -> bool:
        return any(directory == parent for directory, _ in self._by_name)

    def settle(self, inode: int) -> None:
        """The file was committed, and is no longer provisional."""
        file = self._provisional.pop(inode)
        self._by_name.pop((file.parent, file.name), None)

    def abandon(self, inode: int) -> None:
        file = self._provisional.get(inode)
        if file is not None and not file.abandoned:
            self._by_name.pop((file.parent, file.name), None)
            file.abandoned = True

    def forget(self, inode: int) -> None:
        """The kernel has dropped this node ID."""
        if not self.of(inode):
            self.abandon(inode)
            self._provisional.pop(inode, None)
