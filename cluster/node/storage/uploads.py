"""Temporary files for uploads and downloads.

The site, which runs as its own user, can write to the directory but not list it. Abandoned files are removed after a
day.
"""

from __future__ import annotations

import contextlib
import hashlib
import os
import re
import secrets
import shutil
import threading
import time
from pathlib import Path

from cluster.errors import Busy, InvalidInput, Unavailable
from cluster.message import Message
from cluster.node.options import WebUser

NAME = re.compile(r"[0-9a-f]{32}")
AT_ONCE_MAX = 16
LEFT_S = 86400.0


class Uploads:
    def __init__(self, folder: Path, web_user: WebUser | None) -> None:
        self._folder, self._web_user = folder, web_user
        self._unfinished = folder.with_name(f"{folder.name}-unfinished")  # the daemon's alone
        self._gathering = threading.Lock()

    def place(self) -> Path:
        """A new empty file. Raises Busy."""
        self._folder.mkdir(mode=0o700, parents=True, exist_ok=True)
        there = self._clean()
        if there >= AT_ONCE_MAX:
            raise Busy(
                Message("This node already has {count} uploads in progress. Wait for one to finish.", count=there)
            )
        path = self._folder / secrets.token_hex(16)
        os.close(os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600))
        if self._web_user is not None:
            os.chown(self._folder, -1, self._web_user.group_id)
            os.chmod(self._folder, 0o730)
            os.chown(path, self._web_user.user_id, -1)
        return path

    def one(self, name: str) -> Path:
        """Raises InvalidInput."""
        if not NAME.fullmatch(name) or not (self._folder / name).is_file():
            raise InvalidInput("The upload does not exist.", fields={"filename": "was not received"})
        return self._folder / name

    def gather(self, name: str, key: str, offset: int, total: int) -> int:
        """Implements `UploadPart`. Blocking."""
        part, whole = self.one(name), self._unfinished / hashlib.sha256(key.encode()).hexdigest()
        with self._gathering, os.fdopen(os.open(part, os.O_RDONLY | os.O_NOFOLLOW), "rb") as new:
            part.unlink()
            about = os.fstat(new.fileno())
            if offset + about.st_size > total:
                raise InvalidInput(
                    "The part extends beyond the end of the upload.",
                    fields={"total": "is less than the bytes received"},
                )
            self._unfinished.mkdir(mode=0o700, exist_ok=True)
            received = whole.stat().st_size if whole.exists() else 0
            if total - received > (free := shutil.disk_usage(self._unfinished).free):
                raise Unavailable(
                    Message(
                        "The file needs {size} MiB, but this node has only {free} MiB free.",
                        size=total >> 20,
                        free=free >> 20,
                    )
                )
            if offset == received:
                with whole.open("ab") as gathered:
                    shutil.copyfileobj(new, gathered)
                    gathered.flush()
                    os.fsync(gathered.fileno())
                received += about.st_size
            if received == total:
                os.chown(whole, about.st_uid, -1)
                whole.rename(part)
            self._drop_unfinished()
        return received

    def _drop_unfinished(self) -> None:
        """Drops the oldest, so that abandoned uploads never block new ones."""
        by_age = sorted((-path.stat().st_mtime, path) for path in self._unfinished.iterdir())
        for number, (negative_s, path) in enumerate(by_age):
            if number >= AT_ONCE_MAX or -negative_s < time.time() - LEFT_S:
                path.unlink()

    def _clean(self) -> int:
        """Returns the number of remaining files."""
        count = 0
        for path in self._folder.iterdir():
            with contextlib.suppress(FileNotFoundError):
                if path.stat().st_mtime < time.time() - LEFT_S:
                    path.unlink()
                else:
                    count += 1
        return count
