"""Lists and reads the files of the file system that is mounted at `root`."""

from __future__ import annotations

import contextlib
import errno
import os
import re
import stat
from collections.abc import Generator, Iterator
from itertools import islice

from cluster.backup import extents, listing

LINKS_MAX, SCANS_MAX = 40, 16
SMALL_BYTES, LARGE_BYTES = 4096, 1 << 20
# ntfs-3g shows files whose data needs a Windows filter driver as links with this target. Only app aliases, DFS links
# and tags with the name surrogate bit (0x20000000) really are links.
_HIDDEN_DATA = re.compile(rb"unsupported reparse tag 0x(?!8000001b|8000000a|[2367abef])[0-9a-f]{8}")
Row = list[int | str | list[int] | None]  # the fields of `Entry` in the daemon
# The directories that are being read, by path and position. Starting each page anew would take quadratic time.
_scans: dict[tuple[bytes, int], Generator[bytes, None, None]] = {}


def resolve(root: bytes, path: bytes) -> bytes:
    """Follows links as the guest would, and never leaves `root`."""
    found, steps, links = root, path.split(b"/"), 0
    while steps:
        if (step := steps.pop(0)) in (b"", b"."):
            continue
        if step == b"..":
            found = found if found == root or _is_system_root(found) else os.path.dirname(found)
        elif stat.S_ISLNK(os.lstat(below := found + b"/" + step).st_mode):
            if (links := links + 1) > LINKS_MAX:
                raise FileNotFoundError
            target = _target(root, below)
            found, steps = _root_of(root, found) if target.startswith(b"/") else found, target.split(b"/") + steps
        else:
            found = below
    return found


def _root_of(root: bytes, folder: bytes) -> bytes:
    """Where an absolute link in `folder` starts: in the nearest Btrfs subvolume with a system, or else in its own."""
    tops = []
    while folder != root:
        if _is_top(folder):
            tops.append(folder)
        folder = os.path.dirname(folder)
    return next(filter(_is_system_root, [*tops, root]), tops[0]) if tops else root


def _is_top(folder: bytes) -> bool:
    """Each subvolume has its own device number."""
    return os.lstat(folder).st_dev != os.lstat(os.path.dirname(folder)).st_dev


def _is_system_root(folder: bytes) -> bool:
    return _is_top(folder) and os.path.lexists(folder + b"/etc") and os.path.lexists(folder + b"/usr")


def browse(
    root: bytes, folder: bytes, search: str = "", after: str = "", before: str = "", limit: int = 0
) -> list[Row]:
    """The selected entries. A link is described as what it leads to."""

    def is_directory(entry: os.DirEntry[bytes]) -> bool:
        with contextlib.suppress(OSError):
            if entry.is_symlink():
                return stat.S_ISDIR(_followed(root, entry.path).st_mode)
            return entry.is_dir(follow_symlinks=False)
        return False

    with os.scandir(folder) as entries:
        keys = listing.select(((not is_directory(each), each.name) for each in entries), search, after, before, limit)
    rows: list[Row] = []
    for _, name in keys:
        row: Row = [name.decode("latin-1")]
        rows.append(row)
        with contextlib.suppress(OSError):  # a row without a mode marks the entry as unreadable
            row += _summary(_followed(root, folder + b"/" + name))
    return rows


def page(root: bytes, folder: bytes, skip: int, limit: int) -> tuple[list[Row], bool]:
    """The next entries in the directory's own order, and whether there may be more. Links are not followed."""
    names = _scans.pop((folder, skip), None) or _scan(folder, skip)
    rows, numbers = [], 0
    for name in names:
        rows.append(row := describe(root, folder + b"/" + name, find_holes=True))
        numbers += len(row[-1]) if isinstance(row[-1], list) else 0
        if len(rows) >= limit or numbers > extents.EXTENTS_MAX:
            if len(_scans) >= SCANS_MAX:
                _scans.pop(next(iter(_scans))).close()
            _scans[folder, skip + len(rows)] = names
            return rows, True
    return rows, False


def close_directories() -> None:
    """An open directory keeps its file system from being unmounted."""
    while _scans:
        _scans.popitem()[1].close()


def _scan(folder: bytes, skip: int) -> Generator[bytes, None, None]:
    with os.scandir(folder) as entries:
        yield from (each.name for each in islice(entries, skip, None))


def describe(root: bytes, path: bytes, *, find_holes: bool) -> Row:
    row: Row = [os.path.basename(path).decode("latin-1")]
    with contextlib.suppress(OSError):
        found = os.lstat(path)
        target = _target(root, path) if stat.S_ISLNK(found.st_mode) else b""
        # A subvolume's device number can change when it is mounted again, and its snapshots have the same inodes.
        inode = f"{found.st_dev}:{found.st_ino}:{found.st_ctime_ns}" if found.st_nlink > 1 else ""
        data = _extents(path, found) if find_holes and stat.S_ISREG(found.st_mode) else None
        row += (*_summary(found), found.st_uid, found.st_gid, found.st_rdev, target.decode("latin-1"), inode, data)
    return row


def read(top: bytes, ranges: list[tuple[str, int, int]]) -> bytes:
    """The data of the ranges, joined. It ends before an error, which is raised only if there is no data."""
    parts = []
    try:
        for below, offset, length in ranges:
            for part in _read(top + below.encode("latin-1"), offset, offset + length):
                parts.append(part)  # noqa: PERF402
    except OSError:
        if not parts:
            raise
    return b"".join(parts)


def _read(path: bytes, offset: int, end: int) -> Iterator[bytes]:
    with _opened(path) as file:
        os.posix_fadvise(file, 0, 0, os.POSIX_FADV_SEQUENTIAL)
        while offset < end:
            if not (data := os.pread(file, end - offset, offset)):
                raise OSError(errno.EIO, "")
            offset += len(data)
            yield data


def _extents(path: bytes, found: os.stat_result) -> list[int] | None:
    """The block count hides the holes of a file with preallocated space, so large files are always examined."""
    if found.st_size <= SMALL_BYTES or (found.st_size < LARGE_BYTES and found.st_blocks * 512 >= found.st_size):
        return None
    with _opened(path) as file:
        return extents.normalized(_data_in(file, found.st_size), found.st_size)


def _data_in(file: int, size: int) -> Iterator[tuple[int, int]]:
    end = 0
    while end < size:
        try:
            start = os.lseek(file, end, os.SEEK_DATA)
        except OSError as error:
            if error.errno == errno.ENXIO:  # only a hole follows
                return
            raise
        if (end := os.lseek(file, start, os.SEEK_HOLE)) <= start:
            raise OSError(errno.EIO, "")
        yield start, end


@contextlib.contextmanager
def _opened(path: bytes) -> Iterator[int]:
    file = os.open(path, os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK)
    try:
        yield file
    finally:
        os.close(file)


def _followed(root: bytes, path: bytes) -> os.stat_result:
    """The link itself if it leads nowhere."""
    if stat.S_ISLNK((found := os.lstat(path)).st_mode):
        _target(root, path)
        with contextlib.suppress(OSError):
            return os.lstat(resolve(root, path[len(root) :]))
    return found


def _summary(found: os.stat_result) -> Row:
    is_sparse = found.st_size > max(found.st_blocks * 512, SMALL_BYTES)
    return [found.st_mode, found.st_size, found.st_mtime_ns // 10**9, found.st_blocks * 512 if is_sparse else None]


def _target(root: bytes, link: bytes) -> bytes:
    """ntfs-3g begins the target of a junction with the mount point."""
    if _HIDDEN_DATA.fullmatch(target := os.readlink(link)):
        raise OSError(errno.EOPNOTSUPP, "")
    return target[len(root) :] if target.startswith(root + b"/") else target
