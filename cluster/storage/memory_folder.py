"""Moves a directory of another program into RAM while its disk is full, and back afterwards.

A tmpfs is mounted over the directory. It gets copies of the files, and bind mounts of the subdirectories, which keep
their sockets and lasting data. The mount table is the only state. Functions block, and raise OSError or Unavailable.
"""

from __future__ import annotations

import contextlib
import os
import shutil
import stat
from collections.abc import Iterator
from pathlib import Path

from cluster.disk_space import is_full
from cluster.errors import Unavailable
from cluster.process import blocking
from cluster.process.base import SYSTEM_ENVIRONMENT
from cluster.storage import mount_table

SOURCE = "quire-full-disk"
SIZE = "128m"
FULL_BYTES, ROOM_BYTES = 1 << 20, 8 << 20  # far apart, so that a directory does not move back and forth
MOUNT_S = 20.0


def in_memory() -> set[Path]:
    return {Path(each.place) for each in mount_table.current() if each.source == SOURCE}


def is_in_use(folder: Path) -> bool:
    """Whether a program has created a subdirectory in RAM, and not deleted it yet."""
    device = folder.stat().st_dev
    return any(each.is_dir() and each.lstat().st_dev == device for each in folder.iterdir())


def follow_disk(folder: Path) -> None:
    """For a directory whose content is about to be rewritten, and that no program is using."""
    if folder in in_memory():
        if not is_full(folder.parent, ROOM_BYTES):
            move_to_disk(folder)
    elif folder.is_dir() and is_full(folder, FULL_BYTES):
        move_to_memory(folder)


def move_to_memory(folder: Path) -> None:
    about = folder.stat()
    options = f"size={SIZE},mode={stat.S_IMODE(about.st_mode):o},uid={about.st_uid},gid={about.st_gid},nodev,nosuid"
    with _kept_open(folder) as on_disk:
        _run("mount", "-t", "tmpfs", "-o", options, SOURCE, folder)
        try:
            for entry in on_disk.iterdir():
                if entry.is_dir() and not entry.is_symlink():
                    (folder / entry.name).mkdir(exist_ok=True)
                    # As a slave, so that the later unmount does not propagate to the original's own mounts.
                    _run("mount", "--no-canonicalize", "--rbind", "--make-rslave", entry, folder / entry.name)
                elif not _is_log(entry):
                    _copy(entry, folder / entry.name)
        except (OSError, Unavailable):
            _run("umount", "--lazy", folder)
            raise


def move_to_disk(folder: Path) -> None:
    with _kept_open(folder) as in_ram:
        _run("umount", "--lazy", folder)
        for entry in in_ram.iterdir():
            _copy(entry, folder / entry.name)


def _is_log(file: Path) -> bool:
    """Logs may be large. They begin empty in RAM, and are appended to those on disk."""
    return ".log" in file.suffixes


def _copy(source: Path, target: Path) -> None:
    """Only regular files. The directories belong to other accounts, so links are not followed."""
    about = source.lstat()
    if not stat.S_ISREG(about.st_mode):
        return
    flags = os.O_NOFOLLOW | os.O_NONBLOCK
    writing = os.O_WRONLY | os.O_CREAT | (os.O_APPEND if _is_log(source) else os.O_TRUNC)
    with (
        open(os.open(source, os.O_RDONLY | flags), "rb") as old,
        open(os.open(target, writing | flags, about.st_mode & 0o777), "wb") as new,
    ):
        os.fchown(new.fileno(), about.st_uid, about.st_gid)
        shutil.copyfileobj(old, new)


@contextlib.contextmanager
def _kept_open(folder: Path) -> Iterator[Path]:
    """A path to the directory's present content, whatever is mounted or unmounted there later."""
    descriptor = os.open(folder, os.O_RDONLY | os.O_DIRECTORY)
    try:
        yield Path(f"/proc/{os.getpid()}/fd/{descriptor}")
    finally:
        os.close(descriptor)


def _run(program: str, *words: str | Path) -> None:
    blocking.run(program, *map(str, words), timeout_s=MOUNT_S, environment=SYSTEM_ENVIRONMENT).check(program)
