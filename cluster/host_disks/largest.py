"""Finds the largest files and directories of a file system, within a time limit. Runs as a worker process.

Everything is counted once: a directory's entry covers only what has no entry of its own.
"""

from __future__ import annotations

import json
import os
import stat
import sys
import time
from collections.abc import Iterable
from typing import TypedDict

from cluster.storage import mount_table

SHARE_MIN = 0.001  # of the used space or the used inodes
ENTRIES_MAX, DEPTH_MAX = 50, 100


class Entry(TypedDict):
    path: str
    is_directory: bool
    size: int
    files: int


def mount_points(folder: str) -> list[str]:
    """Every place where the folder's file system is mounted."""
    device = mount_table.holding(folder).device
    return [each.place for each in mount_table.current() if each.device == device]


class Scan:
    def __init__(self, folder: str, seconds: float) -> None:
        self.is_complete = True
        self._deadline_s = time.monotonic() + seconds
        self._device, stats = os.stat(folder).st_dev, os.statvfs(folder)
        self._used_bytes = max((stats.f_blocks - stats.f_bfree) * stats.f_frsize, 1)
        # Numbers of files matter only where inodes run short.
        has_few_inodes = stats.f_ffree < stats.f_files / 10
        self._used_inodes = stats.f_files - stats.f_ffree if has_few_inodes else sys.maxsize
        # Another file system may hang, so its mount point is never touched.
        self._foreign = {each.place for each in mount_table.current()} - set(mount_points(folder))
        self._seen: set[int] = set()
        self._found: list[Entry] = []

    def run(self, paths: Iterable[str]) -> list[Entry]:
        """The largest first. `paths` may overlap, and are scanned in order until time runs out."""
        for path in paths:
            if mount_table.holding(path).place not in self._foreign:
                self._visit(path, 0)
        return sorted(self._found, key=self._share, reverse=True)[:ENTRIES_MAX]

    def _share(self, entry: Entry) -> float:
        return max(entry["size"] / self._used_bytes, entry["files"] / self._used_inodes)

    def _visit(self, path: str, depth: int) -> tuple[int, int]:
        """Returns the bytes and the files that are left for the parent's entry."""
        try:
            about = os.lstat(path)
        except OSError:
            return 0, 0
        is_directory = stat.S_ISDIR(about.st_mode)
        if about.st_dev != self._device or about.st_ino in self._seen:
            return 0, 0
        if is_directory or about.st_nlink > 1:
            self._seen.add(about.st_ino)
        entry = Entry(path=path, is_directory=is_directory, size=about.st_blocks * 512, files=1)
        if is_directory:
            self._add_children(entry, depth + 1)
        if self._share(entry) < SHARE_MIN or (not is_directory and not entry["size"]):
            return entry["size"], entry["files"]
        entry["path"] = os.fsencode(path).decode(errors="replace")
        self._found.append(entry)
        return 0, 0

    def _add_children(self, entry: Entry, depth: int) -> None:
        try:
            with os.scandir(entry["path"]) as children:
                for child in children:
                    if depth > DEPTH_MAX or time.monotonic() > self._deadline_s:
                        self.is_complete = False
                        return
                    if child.path not in self._foreign:
                        size, files = self._visit(child.path, depth)
                        entry["size"] += size
                        entry["files"] += files
        except OSError:
            return  # it was deleted meanwhile, or is not readable


def main(seconds: str, folder: str, *paths: str) -> None:
    scan = Scan(folder, float(seconds))
    json.dump({"entries": scan.run(paths), "complete": scan.is_complete}, sys.stdout)


if __name__ == "__main__":
    main(*sys.argv[1:])
