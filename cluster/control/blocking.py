"""The blocking client of the control socket, for the command line. The asyncio client is `client.py`.

To start quickly, it accepts requests as plain data (`{"method": "version"}`) and imports the request types on demand.
"""

from __future__ import annotations

import contextlib
import errno
import socket
import time
from collections.abc import Generator, Iterator, Mapping
from os import PathLike, fspath
from typing import TYPE_CHECKING, Any

import msgpack  # type: ignore[import-untyped]

from cluster.control import failures
from cluster.control.framing import HEADER, Deframer, frame
from cluster.errors import Forbidden, OutcomeUnknown, QuireError, Unavailable
from cluster.message import Message, joined

if TYPE_CHECKING:
    from cluster.control.request import Request

CALL_TIMEOUT_S = 10.0
HINT = "Start it, or name the socket of the node with --socket or QUIRE_SOCKET."
RECEIVE_SIZE = 1 << 16
# The only request of a connection is number 1; 0 refers to the connection.
NUMBER = 1


class BlockingClient:
    """Opens one connection for each request."""

    def __init__(self, path: str | PathLike[str]) -> None:
        self.path = fspath(path)

    def call(self, request: Request | Mapping[str, Any], timeout_s: float = CALL_TIMEOUT_S) -> Any:
        """Raises the daemon's `QuireError`, or `Unavailable` if it is not running."""
        end_s = time.monotonic() + timeout_s
        plain = _plain(request)
        try:
            with contextlib.closing(self._conversation(plain, end_s)) as conversation:
                for response in conversation:
                    if "result" not in response:
                        raise Unavailable(f"The daemon of this node answered {plain['method']} with a stream.")
                    return response["result"]
        except TimeoutError:
            raise unfinished(self.path, plain["method"], timeout_s, plain.get("request_id")) from None
        raise lost(self.path)

    def stream(self, request: Request | Mapping[str, Any], timeout_s: float | None = None) -> Iterator[Any]:
        """Items until the daemon ends the stream; `timeout_s` bounds the wait for all of them together."""
        end_s = None if timeout_s is None else time.monotonic() + timeout_s
        plain = _plain(request)
        try:
            with contextlib.closing(self._conversation(plain, end_s)) as conversation:
                for response in conversation:
                    if response.get("end"):
                        return
                    yield response.get("item")
        except TimeoutError:
            raise unfinished(self.path, plain["method"], timeout_s or 0.0, None) from None
        raise lost(self.path)

    def line(self, request: Mapping[str, Any], timeout_s: float = CALL_TIMEOUT_S) -> socket.socket:
        """A console's byte stream, which the caller closes. Raises as `call`."""
        with contextlib.ExitStack() as unless_open:
            try:
                line = unless_open.enter_context(self._connected(time.monotonic() + timeout_s))
                line.sendall(frame(msgpack.packb({"id": NUMBER, "request": request})))
                (size,) = HEADER.unpack(self._exactly(line, HEADER.size))
                _response(self._exactly(line, size))
            except TimeoutError:
                raise unfinished(self.path, request["method"], timeout_s, None) from None
            except OSError:
                raise lost(self.path) from None
            unless_open.pop_all()
        return line

    def _exactly(self, line: socket.socket, size: int) -> bytes:
        data = b""
        while len(data) < size:
            if not (piece := line.recv(size - len(data))):
                raise lost(self.path)
            data += piece
        return data

    def _conversation(self, plain: Mapping[str, Any], end_s: float | None) -> Generator[dict[str, Any], None, None]:
        """The caller must close it: Python ignores a Ctrl-C while it finalizes a dropped generator."""
        sent = frame(msgpack.packb({"id": NUMBER, "request": plain}))
        deframer = Deframer()
        with self._connected(end_s) as line:
            # If the daemon refused the connection, its reason is waiting to be read.
            with contextlib.suppress(BrokenPipeError, ConnectionResetError):
                line.sendall(sent)
            while received := self._received(line, end_s):
                for payload in deframer.feed(received):
                    yield _response(payload)

    def _connected(self, end_s: float | None) -> socket.socket:
        line = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM)
        try:
            line.settimeout(_left_s(end_s))
            line.connect(self.path)
        except OSError as error:
            line.close()
            if isinstance(error, TimeoutError):
                raise
            raise unreachable(self.path, error, HINT) from None
        return line

    def _received(self, line: socket.socket, end_s: float | None) -> bytes:
        line.settimeout(_left_s(end_s))
        try:
            return line.recv(RECEIVE_SIZE)
        except ConnectionResetError:
            return b""


# --- errors of both clients -------------------------------------------------------------------------------------------


def unreachable(path: str, error: OSError, hint: str = "") -> QuireError:
    if isinstance(error, PermissionError):
        return Forbidden(f"This user may not use the control socket {path}. Run the command as root.")
    if error.errno in (errno.ENOENT, errno.ECONNREFUSED, errno.ENOTDIR):
        sentence = Message("The daemon of this node does not answer at {path}. Is it running?", path=path)
        return Unavailable(joined([sentence, hint]))
    if error.errno == errno.EAGAIN:
        return Unavailable(f"The daemon of this node is too busy to answer at {path}. Try again in a moment.")
    return Unavailable(f"The control socket {path} cannot be used: {error.strerror or error}.")


def unfinished(path: str, method: str, timeout_s: float, request_id: str | None) -> QuireError:
    sentence = Message(
        "The daemon of this node did not answer {method} at {path} within {timeout_s} s.",
        method=method,
        path=path,
        timeout_s=f"{timeout_s:g}",
    )
    return OutcomeUnknown(sentence, request_id) if request_id else Unavailable(sentence)


def lost(path: str) -> QuireError:
    return Unavailable(f"The daemon of this node closed the connection at {path} before it had answered.")


def _plain(request: Request | Mapping[str, Any]) -> Mapping[str, Any]:
    if isinstance(request, Mapping):
        return request
    from cluster.control.protocol import plain_request

    return plain_request(request)


def _response(payload: bytes) -> dict[str, Any]:
    try:
        response = msgpack.unpackb(payload, strict_map_key=False)
    except ValueError:
        response = None
    if not isinstance(response, dict):
        raise Unavailable("The daemon of this node sent a message that cannot be read.")
    if "error" in response:
        raise failures.from_wire(response["error"])
    return response


def _left_s(end_s: float | None) -> float | None:
    if end_s is None:
        return None
    left_s = end_s - time.monotonic()
    if left_s <= 0:
        raise TimeoutError
    return left_s
