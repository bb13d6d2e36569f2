"""The uncommitted writes of one open file, and their three-way merge with concurrent changes. Pure."""

from __future__ import annotations

import errno

from cluster.replica.entry import Entry
from cluster.store.mount.results import Failure


class Draft:
    """`content` is `base` with the writes applied. A draft that `replaces` the file is never merged. If it is also
    `guarded`, it must not replace what others have merged into the file since `base`."""

    def __init__(self, base: bytes = b"", *, replaces: bool = False, guarded: bool = False) -> None:
        self.base, self.content, self.replaces = base, bytearray(base), replaces
        self.guarded = guarded
        self.mtime_s: int | None = None
        self._appended = False
        self._prefix = 0  # the number of bytes written sequentially from offset 0, which need no mask
        self._written = bytearray()  # a mask: 0xff for every other byte that was written by offset
        self._truncated_to: int | None = None  # the smallest size

    @property
    def only_appends(self) -> bool:
        return not (self.replaces or self._prefix or self._written) and self._truncated_to is None

    def append(self, data: bytes | memoryview) -> None:
        self.content += data
        self._appended = True

    def write(self, offset: int, data: bytes | memoryview) -> None:
        _put(self.content, offset, data)
        if offset <= self._prefix:
            self._prefix = max(self._prefix, offset + len(data))
        else:
            _put(self._written, offset, b"\xff" * len(data))

    def truncate(self, size: int) -> None:
        self.content = self.content[:size].ljust(size, b"\0")
        self.replaces |= size == 0
        self.guarded &= size > 0
        self._truncated_to = size if self._truncated_to is None else min(size, self._truncated_to)

    def extend(self, later: Draft) -> None:
        """Add the writes of a draft whose base is this draft's content."""
        if later._truncated_to is not None:
            self.truncate(later._truncated_to)
        self.content = later.content
        self.replaces |= later.replaces
        self._appended |= later._appended
        self._prefix = max(self._prefix, later._prefix)
        size = max(len(self._written), len(later._written))
        self._written = bytearray((_bits(self._written) | _bits(later._written)).to_bytes(size, "little"))
        if later.mtime_s is not None:
            self.mtime_s = later.mtime_s

    def merged(self, current: bytes) -> bytes:
        """Apply the writes to `current`. Raises Failure (ESTALE) if that would undo a change made since `base`."""
        if self.replaces or current == self.base:
            return bytes(self.content)
        if self.only_appends:
            return current + self.content[len(self.base) :]
        # Integers make the cost independent of the number of writes, and pad the shorter content with zeros.
        mask = _bits(self._written) | ((1 << 8 * self._prefix) - 1)
        end = max(len(self._written), self._prefix)
        size = max(len(current), end)
        if self._truncated_to is not None:
            mask |= -1 << 8 * self._truncated_to
            size = end = len(self.content)
        theirs = _bits(current)
        sizes_agree = min(len(self.base), end) <= len(current) <= max(len(self.base), size)
        if self._appended or not sizes_agree or (theirs ^ _bits(self.base)) & mask:
            raise Failure(errno.ESTALE)
        return (theirs & ~mask | _bits(self.content) & mask).to_bytes(size, "little")


class KnownContent:
    """The content at the open, updated by one handle's reads and writes. A draft detects the changes after its first
    write; this detects the earlier ones. `current` is what the handle would read now."""

    def __init__(self, content: bytes) -> None:
        self._content = bytearray(content)

    def read(self, current: bytes | bytearray, offset: int, size: int) -> None:
        if offset < len(current):
            _put(self._content, offset, bytes(current[offset : offset + size]))
        if offset + size > len(current):
            del self._content[len(current) :]

    def write(self, current: bytes | bytearray, offset: int, data: memoryview) -> None:
        """Raises Failure (ESTALE) if another writer has changed or cut off these bytes."""
        self._check(current, offset, offset + len(data))
        _put(self._content, offset, data)

    def truncate(self, current: bytes | bytearray, size: int) -> None:
        """Raises like `write`, unless the whole file is replaced."""
        if size:
            self._check(current, size, max(size, len(current)))
        self._content = self._content[:size].ljust(size, b"\0")

    def _check(self, current: bytes | bytearray, start: int, end: int) -> None:
        is_cut_off = len(current) < min(len(self._content), end)
        # A write at a later offset leaves zeros here, which are not a change.
        if is_cut_off or current[start:end].rstrip(b"\0") != self._content[start:end].rstrip(b"\0"):
            raise Failure(errno.ESTALE)


def check_replaceable(entry: Entry | None, base: bytes) -> None:
    """Raises Failure (ESTALE) if the content differs from `base` and was merged: a `Touch` followed its `Write`."""
    if entry is not None and entry.version != entry.content_version and entry.data not in (b"", base):
        raise Failure(errno.ESTALE)


def _put(buffer: bytearray, offset: int, data: bytes | memoryview) -> None:
    if offset < len(buffer):
        buffer[offset : offset + len(data)] = data
    else:  # assigning to a slice would copy the data twice
        buffer += bytes(offset - len(buffer))
        buffer += data


def _bits(data: bytes | bytearray) -> int:
    return int.from_bytes(data, "little")
