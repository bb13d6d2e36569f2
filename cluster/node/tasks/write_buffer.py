"""Writes the task files, and keeps in memory whatever the disk refuses until it accepts writes again.

Tasks must run on a full disk, because deleting a volume is one.
"""

from __future__ import annotations

import logging
import os
from collections.abc import Callable
from pathlib import Path

BUFFER_BYTES_MAX = 32 << 20

log = logging.getLogger(__name__)


class WriteBuffer:
    """For the files in `root` and its subdirectories. No method raises."""

    def __init__(self, root: Path) -> None:
        self._root = root
        self._appended: dict[Path, bytearray] = {}
        self._replaced: dict[Path, bytes] = {}
        self._has_warned = False

    def read(self, path: Path) -> bytes:
        if path in self._replaced:
            return self._replaced[path]
        try:
            written = path.read_bytes()
        except OSError:
            written = b""
        return written + self._appended.get(path, b"")

    def append(self, path: Path, data: bytes) -> None:
        self._appended.setdefault(path, bytearray()).extend(data)
        self._attempt(self._write_appended, path)
        while sum(map(len, self._appended.values())) > BUFFER_BYTES_MAX:
            del self._appended[max(self._appended, key=lambda each: len(self._appended[each]))]

    def replace(self, path: Path, data: bytes) -> None:
        self._replaced[path] = data
        self._attempt(self._write_replaced, path)

    def remove(self, path: Path) -> None:
        self._appended.pop(path, None)
        self._attempt(lambda each: each.unlink(missing_ok=True), path)

    def flush(self) -> None:
        for path in list(self._appended):
            self._attempt(self._write_appended, path)
        for path in list(self._replaced):
            self._attempt(self._write_replaced, path)
        if not self._appended and not self._replaced:
            self._has_warned = False

    def _attempt(self, write: Callable[[Path], None], path: Path) -> None:
        try:
            write(path)
        except OSError as error:
            if not self._has_warned:
                log.warning("Task logs are kept in memory until %s can be written: %s.", self._root, error.strerror)
            self._has_warned = True

    def _write_appended(self, path: Path) -> None:
        data = self._appended[path]
        descriptor = self._open(path, os.O_APPEND)
        try:
            while data:
                del data[: os.write(descriptor, data)]  # a disk that fills up takes only a part
        finally:
            os.close(descriptor)
        del self._appended[path]

    def _write_replaced(self, path: Path) -> None:
        temporary = path.with_suffix(".tmp")
        with os.fdopen(self._open(temporary, os.O_TRUNC), "wb") as file:
            file.write(self._replaced[path])
        temporary.replace(path)
        del self._replaced[path]

    def _open(self, path: Path, flags: int) -> int:
        for folder in (self._root, path.parent):
            folder.mkdir(mode=0o750, parents=True, exist_ok=True)
        return os.open(path, os.O_WRONLY | os.O_CREAT | os.O_NOFOLLOW | flags, 0o640)
