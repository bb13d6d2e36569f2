"""Streams an upload to disk with backpressure, after the application has authorized it.

The API's upload endpoint receives two requests without a body. In the preflight `scope[UPLOAD]` is empty, and
it returns the path to write to. In the final request, `scope[UPLOAD]` names the written file.
"""

from __future__ import annotations

import asyncio
import contextlib
import json
import os
import re
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

from cluster.control.update_requests import RELEASE_BYTES_MAX
from datacenter.web.compression import Application, Message

UPLOAD = "quire.upload"
RELEASE_PATH = re.compile(rb"/api2/(?:json|extjs)/cluster/updates/release/upload/?")
STORAGE_PATH = re.compile(rb"/api2/(?:json|extjs)/nodes/[^/]+/storage/[^/]+/upload/?")
BYTES_MAX = 1 << 42
CHUNK_BYTES, FORM_BYTES = 1 << 20, 64 << 10


def bytes_max(path: bytes) -> int:
    """The limit of a request body, or 0 if the path accepts no upload."""
    if RELEASE_PATH.fullmatch(path):
        return RELEASE_BYTES_MAX + FORM_BYTES
    return BYTES_MAX if STORAGE_PATH.fullmatch(path) else 0


@dataclass(frozen=True, slots=True)
class Response:
    status: int
    headers: list[tuple[bytes, bytes]]
    body: bytes


async def _preflight(application: Application, scope: dict[str, Any]) -> Response:
    messages = iter([{"type": "http.request", "body": b"", "more_body": False}])
    started: dict[str, Any] = {"status": 500, "headers": []}
    body = b""

    async def receive() -> dict[str, Any]:
        for message in messages:
            return message
        await asyncio.Event().wait()  # Django cancels this wait once it has responded
        return {"type": "http.disconnect"}

    async def send(message: Message) -> None:
        nonlocal body
        if message["type"] == "http.response.start":
            started.update(message)
        else:
            body += message.get("body", b"")

    await application(scope, receive, send)
    return Response(started["status"], list(started["headers"]), body)


class Upload:
    """Replaces Twisted's body buffer. `pause` and `resume` control reading from the socket."""

    def __init__(self, pause: Callable[[], None], resume: Callable[[], None]) -> None:
        self._pause, self._resume = pause, resume
        self._buffer, self._size = bytearray(), 0
        self._path, self._file = "", -1
        self._writing: asyncio.Future[None] | None = None
        self._is_complete = False
        self.ready: asyncio.Future[bool] = asyncio.get_running_loop().create_future()
        self.closed = False
        pause()

    async def authorize(self, application: Application, scope: dict[str, Any]) -> Response | None:
        """Returns the application's refusal, or None after opening the file and resuming the transfer."""
        response = await _preflight(application, {**scope, UPLOAD: {}})
        if response.status != 200:
            return response
        self._path = json.loads(response.body)["data"]
        try:
            self._file = os.open(self._path, os.O_WRONLY | os.O_NOFOLLOW | os.O_CLOEXEC)
        except OSError as error:
            message = f"The web service cannot write to {os.path.dirname(self._path)}: {error.strerror}."
            body = json.dumps({"data": None, "message": message}).encode()
            return Response(500, [(b"Content-Type", b"application/json")], body)
        if not self.ready.done():
            self.ready.set_result(True)
        self._flush()
        return None

    def location(self) -> dict[str, Any]:
        return {"file": os.path.basename(self._path), "path": self._path}

    async def finish(self) -> bool:
        """Write the remaining data. Returns False if the client disconnected or a write failed."""
        if not await self.ready:
            return False
        while not self.closed and (self._buffer or self._writing is not None):
            if self._writing is None:
                self._flush()
            if self._writing is not None:
                await asyncio.wait([self._writing])
        self._is_complete = not self.closed
        self._close_file()
        return self._is_complete

    def _flush(self) -> None:
        """Writes in a thread so that a slow disk cannot block the loop. Reading pauses, which bounds the buffer."""
        if not self._buffer:
            self._resume()
            return
        chunk, self._buffer = bytes(self._buffer), bytearray()
        self._pause()
        self._writing = asyncio.get_running_loop().run_in_executor(None, _write, self._file, chunk)
        self._writing.add_done_callback(self._on_written)

    def _on_written(self, writing: asyncio.Future[None]) -> None:
        self._writing = None
        if writing.cancelled() or writing.exception() is not None:
            self.close()  # for example on a full disk; `finish` reports the failure
        if self.closed:
            self._close_file()
        else:
            self._resume()

    # The file interface that Twisted expects of a request body.

    def write(self, data: bytes) -> None:
        self._buffer += data
        self._size += len(data)
        if self._file >= 0 and self._writing is None and len(self._buffer) >= CHUNK_BYTES:
            self._flush()

    def tell(self) -> int:
        return self._size

    def seek(self, _offset: int, _whence: int = 0) -> None:
        """The application receives an empty body."""

    def read(self, _size: int = -1) -> bytes:
        return b""

    def close(self) -> None:
        self.closed = True
        if not self.ready.done():
            self.ready.set_result(False)
        if self._writing is None:
            self._close_file()

    def _close_file(self) -> None:
        """An incomplete file is deleted."""
        if self._file >= 0:
            os.close(self._file)
            self._file = -1
            if not self._is_complete:
                with contextlib.suppress(OSError):
                    os.unlink(self._path)


def _write(file: int, data: bytes) -> None:
    rest = memoryview(data)
    while rest:
        rest = rest[os.write(file, rest) :]
