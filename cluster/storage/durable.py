"""File operations that survive a power failure once they have returned. Blocking."""

from __future__ import annotations

import ctypes
import errno
import os
from pathlib import Path

_AT_FDCWD, _RENAME_NOREPLACE = -100, 1
_SYNC_FILE_RANGE_WRITE = 2
_NO_HARD_LINKS = (errno.EPERM, errno.EOPNOTSUPP, errno.ENOSYS, errno.EMLINK)


def flush(*paths: Path) -> None:
    """Sync files and directories, in this order."""
    for path in paths:
        descriptor = os.open(path, os.O_RDONLY)
        try:
            os.fsync(descriptor)
        except OSError as error:
            if error.errno != errno.EINVAL or not path.is_dir():  # some network file systems cannot sync a directory
                raise
        finally:
            os.close(descriptor)


def start_writeback(descriptor: int) -> None:
    """Makes a later sync shorter. That sync also reports any error."""
    ctypes.CDLL(None).sync_file_range(descriptor, ctypes.c_int64(0), ctypes.c_int64(0), _SYNC_FILE_RANGE_WRITE)


def make_directory(path: Path) -> None:
    """Create it with any missing parents."""
    missing = [each for each in (path, *path.parents) if not each.exists()]
    path.mkdir(mode=0o755, parents=True, exist_ok=True)
    flush(*(each.parent for each in missing))


def rename(source: Path, target: Path) -> None:
    """Rename without overwriting. Raises FileExistsError. Repeating an interrupted rename completes it."""
    if source != target and not _rename_exclusively(source, target):
        _rename_by_link(source, target)
    flush(target.parent, source.parent)


def _rename_exclusively(source: Path, target: Path) -> bool:
    return not ctypes.CDLL(None).renameat2(_AT_FDCWD, bytes(source), _AT_FDCWD, bytes(target), _RENAME_NOREPLACE)


def _rename_by_link(source: Path, target: Path) -> None:
    """NFS has no RENAME_NOREPLACE."""
    try:
        os.link(source, target, follow_symlinks=False)
    except FileExistsError:
        if not os.path.samestat(source.lstat(), target.lstat()):
            raise
    except OSError as error:
        if error.errno not in _NO_HARD_LINKS:
            raise
        if os.path.lexists(target):
            raise FileExistsError(errno.EEXIST, os.strerror(errno.EEXIST), str(target)) from None
        source.rename(target)
        return
    flush(target.parent)
    source.unlink()


def replace(source: Path, target: Path) -> None:
    """Rename a complete file over whatever has the name `target`."""
    flush(source)
    source.replace(target)
    flush(target.parent)
