"""Keeps damaged stores for inspection, each in a directory of its own with the reason.

Stores are moved rather than copied, because the disk may be full. The oldest are deleted beyond a limit.
"""

from __future__ import annotations

import json
import os
import shutil
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

from cluster.errors import Unavailable
from cluster.store.fsync import fsync

KEPT_MAX = 5
KEPT_BYTES_MAX = 1 << 30
SUFFIXES = ("", "-wal", "-shm")


@dataclass(frozen=True, slots=True)
class Quarantined:
    name: str
    path: str
    time_s: int
    reason: str
    bytes: int


def folder_of(store: Path) -> Path:
    return store.with_name("quarantine")


def listed(store: Path) -> tuple[Quarantined, ...]:
    """Newest first."""
    return tuple(sorted(_scan(folder_of(store)), key=lambda each: (each.time_s, each.name), reverse=True))


def set_aside(store: Path, reason: str, now_s: int) -> tuple[Quarantined, ...]:
    """Move a closed store and its WAL into quarantine, and return the evicted ones. Raises Unavailable."""
    directory = _unused_directory(folder_of(store), now_s)
    try:
        directory.mkdir(parents=True, mode=0o700)
        (directory / "reason.json").write_text(json.dumps({"time_s": now_s, "reason": reason}) + "\n")
        for suffix in SUFFIXES[1:] + SUFFIXES[:1]:  # the database last, so that a crash repeats the move
            source = store.with_name(store.name + suffix)
            if source.exists():
                os.rename(source, directory / source.name)
        fsync(directory, directory.parent, store.parent)
    except OSError as error:
        raise Unavailable(f"The store {store} cannot be quarantined: {error.strerror}.") from None
    return _evict(store)


def _unused_directory(folder: Path, now_s: int) -> Path:
    number = 0
    while (directory := folder / f"store-{now_s}{f'-{number}' if number else ''}").exists():
        number += 1
    return directory


def _evict(store: Path) -> tuple[Quarantined, ...]:
    """The newest is always retained."""
    evicted, size = [], 0
    for number, each in enumerate(listed(store)):
        size += each.bytes
        if number and (number >= KEPT_MAX or size > KEPT_BYTES_MAX):
            shutil.rmtree(each.path, ignore_errors=True)
            evicted.append(each)
    return tuple(evicted)


def _scan(folder: Path) -> Iterator[Quarantined]:
    for directory in folder.glob("store-*"):
        details = {}
        with suppress(OSError, ValueError):  # a crash may have lost the file
            details = json.loads((directory / "reason.json").read_text())
        size = sum(file.stat().st_size for file in directory.iterdir() if file.is_file())
        time_s = int(details.get("time_s", directory.stat().st_mtime))
        yield Quarantined(directory.name, str(directory), time_s, str(details.get("reason", "")), size)
