"""Writes a file or directory from a backup to standard output, for `pvesh get` and `pvecm api get`.

It requests the chunks itself, because a failed download over HTTP cannot carry the reason.
"""

from __future__ import annotations

import base64
import fcntl
import os
import stat
import sys
import time
from collections.abc import Callable, Iterable, Iterator
from functools import lru_cache
from typing import Any, BinaryIO

from cluster.cli.web_api import ApiClient, Pairs, TasksOverApi
from cluster.errors import Changed, InvalidInput, PeerError

TRIES, AGAIN_S = 360, 1.0  # each also waits at the node
WAIT = "Try again in a moment."


def download(connect: Callable[[], ApiClient], path: str, parameters: Pairs) -> None:
    if sys.stdout.isatty():
        raise InvalidInput("The download is not written to a terminal. Redirect it to a file or a program.")
    given = {name: value for name, value in parameters if name != "tar"}
    try:
        _write(_chunks(connect, path.removesuffix("download") + "piece", given), sys.stdout.buffer)
    except BrokenPipeError:
        raise
    except OSError as error:
        raise PeerError(f"Cannot write the download: {error.strerror}.") from None


def _chunks(connect: Callable[[], ApiClient], path: str, given: dict[str, object]) -> Iterator[bytes]:
    client = lru_cache(maxsize=1)(lambda period: connect())  # a ticket expires

    def request(offset: int) -> Any:
        pairs = (given | {"offset": offset}).items()
        return client(time.monotonic() // TasksOverApi.RENEW_S).data("GET", path, pairs)

    def piece(offset: int) -> Any:
        for _ in range(TRIES):
            try:
                return request(offset)
            except PeerError as error:
                if not error.message.endswith(WAIT):
                    raise
            time.sleep(AGAIN_S)
        return request(offset)

    given["stream"] = 1
    try:
        first = piece(0)
    except InvalidInput as error:
        if "stream" not in error.fields:
            raise
        del given["stream"]  # the node runs 0.4.0
        first = piece(0)
    current, offset = first, 0
    while True:
        yield (data := base64.b64decode(current["data"]))
        offset += len(data)
        if offset >= current["size"] and not current.get("growing"):
            return
        current = piece(offset)
        if current.get("version") != first.get("version") or not (data or current["data"]):
            raise Changed("The backup changed while it was being read.")


def _write(chunks: Iterable[bytes], output: BinaryIO) -> None:
    """In a new file, chunks of zeros become holes."""
    status, flags = os.fstat(output.fileno()), fcntl.fcntl(output, fcntl.F_GETFL)
    can_skip = stat.S_ISREG(status.st_mode) and not status.st_size and not flags & os.O_APPEND
    for data in chunks:
        if can_skip and data == bytes(len(data)):
            output.seek(len(data), os.SEEK_CUR)
        else:
            output.write(data)
    if can_skip:
        output.truncate()
    output.flush()
