"""A file or directory of the tree, the result of a command, the size limits, and name validation."""

from __future__ import annotations

import errno

import msgspec

from cluster.errors import StoreRefusal

FILE_SIZE_MAX = 1 << 20
TREE_SIZE_MAX = 128 << 20
ENTRIES_MAX = 256 * 1024
NAME_BYTES_MAX = 255
ROOT = 0


class Entry(msgspec.Struct, frozen=True, gc=False):
    """One file or directory. `data` is None for a directory. `content_version` is the version that wrote `data`."""

    inode: int
    parent: int
    name: str
    version: int
    writer: int
    mtime_s: int
    data: bytes | None
    content_version: int = 0

    @property
    def is_dir(self) -> bool:
        return self.data is None

    @property
    def size(self) -> int:
        return len(self.data) if self.data is not None else 0


class PathChange(msgspec.Struct, frozen=True, gc=False):
    """One path that differs after a command. `kind` is `file`, `dir` or `removed`."""

    path: str
    kind: str


class Applied(msgspec.Struct, frozen=True):
    """A command's result: the written entries, deleted inodes and changed paths, and the previous entries."""

    entries: tuple[Entry, ...]
    removed: tuple[int, ...]
    paths: tuple[PathChange, ...]
    before: tuple[Entry, ...] = ()


def parts_of(path: str) -> list[str]:
    """A path's components, each checked as a name. Raises `StoreRefusal`."""
    parts = [part for part in path.split("/") if part]
    for part in parts:
        if part in (".", "..") or "\0" in part:
            raise StoreRefusal(errno.EINVAL, f"{path!r} has an invalid component")
        try:
            length = len(part.encode())
        except UnicodeEncodeError:
            raise StoreRefusal(errno.EILSEQ, f"{path!r} is not valid UTF-8") from None
        if length > NAME_BYTES_MAX:
            raise StoreRefusal(errno.ENAMETOOLONG, f"a name is longer than {NAME_BYTES_MAX} bytes")
    return parts


def clean(path: str) -> str:
    return "/".join(filter(None, path.split("/")))
