"""Lists and reads the files of the file system that is mounted at `root`."""

from __future__ import annotations

import contextlib
import errno
import heapq
import os
import re
import stat

ROWS_MAX, LINKS_MAX = 10_000, 40
# ntfs-3g shows files whose data needs a Windows filter driver as links with this target. Only app aliases, DFS links
# and tags with the name surrogate bit (0x20000000) really are links.
_HIDDEN_DATA = re.compile(rb"unsupported reparse tag 0x(?!8000001b|8000000a|[2367abef])[0-9a-f]{8}")
Row = list[int | str]  # the fields of `Entry` in the daemon


def resolve(root: bytes, path: bytes) -> bytes:
    """Follows links as if `root` were the root directory."""
    found, steps, links = root, path.split(b"/"), 0
    while steps:
        if (step := steps.pop(0)) in (b"", b"."):
            continue
        if step == b"..":
            found = found if found == root else os.path.dirname(found)
        elif stat.S_ISLNK(os.lstat(below := found + b"/" + step).st_mode):
            if (links := links + 1) > LINKS_MAX:
                raise FileNotFoundError
            target = _target(root, below)
            found, steps = root if target.startswith(b"/") else found, target.split(b"/") + steps
        else:
            found = below
    return found


def browse(root: bytes, folder: bytes) -> list[Row]:
    """The first entries, beginning with the directories. A link is described as what it leads to."""
    with os.scandir(folder) as entries:
        first = heapq.nsmallest(ROWS_MAX, ((not each.is_dir(follow_symlinks=False), each.name) for each in entries))
    return _rows(root, folder, [name for _, name in first], follow=True)


def page(root: bytes, folder: bytes, after: bytes) -> list[Row]:
    """The next entries in the order of their names."""
    with os.scandir(folder) as entries:
        names = heapq.nsmallest(ROWS_MAX, (each.name for each in entries if each.name > after))
    return _rows(root, folder, names, follow=False)


def describe(root: bytes, path: bytes) -> list[Row]:
    return _rows(root, os.path.dirname(path), [os.path.basename(path)], follow=False)


def read(path: bytes, offset: int, length: int) -> tuple[int, bytes]:
    """Returns the file's size and the data. A read that stops at a bad block is continued, and then raises."""
    if not stat.S_ISREG((status := os.lstat(path)).st_mode):
        raise IsADirectoryError if stat.S_ISDIR(status.st_mode) else FileNotFoundError
    data, length, file = b"", min(length, status.st_size - offset), os.open(path, os.O_RDONLY)
    try:
        os.posix_fadvise(file, 0, 0, os.POSIX_FADV_SEQUENTIAL)
        while len(data) < length:
            if not (more := os.pread(file, length - len(data), offset + len(data))):
                raise OSError(errno.EIO, "")
            data += more
    finally:
        os.close(file)
    return status.st_size, data


def _rows(root: bytes, folder: bytes, names: list[bytes], *, follow: bool) -> list[Row]:
    rows: list[Row] = []
    for name in names:
        row: Row = [name.decode("latin-1")]
        with contextlib.suppress(OSError):  # a row without a mode marks the entry as unreadable
            found, target = os.lstat(path := folder + b"/" + name), b""
            if stat.S_ISLNK(found.st_mode):
                target = _target(root, path)
                if follow:
                    with contextlib.suppress(OSError):
                        found = os.lstat(resolve(root, path[len(root) :]))
            row += (found.st_mode, found.st_size, found.st_mtime_ns // 10**9)
            if not follow:
                row += (found.st_uid, found.st_gid, found.st_rdev, target.decode("latin-1"))
        rows.append(row)
    return rows


def _target(root: bytes, link: bytes) -> bytes:
    """ntfs-3g begins the target of a junction with the mount point."""
    if _HIDDEN_DATA.fullmatch(target := os.readlink(link)):
        raise OSError(errno.EOPNOTSUPP, "")
    return target[len(root) :] if target.startswith(root + b"/") else target
