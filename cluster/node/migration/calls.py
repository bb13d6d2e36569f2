"""A call to another node that may take hours: the stream carries a space every second, then one line of JSON.

Silence means that the node or the link is dead. Closing the stream cancels the work at the other end.
"""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Coroutine
from typing import Any

from cluster import codec
from cluster.control import failures
from cluster.deadline import time_limit
from cluster.errors import PeerError, QuireError
from cluster.node.peer_lines import OpenLine, Wanted

BEAT_S, SILENT_S = 1.0, 15.0
ANSWER_BYTES_MAX = 1 << 20


async def call(open_line: OpenLine, node: str, request: Wanted, silent_s: float = 0) -> Any:
    """Raises PeerError, or the other node's error. `silent_s` shortens the wait for a sign of life."""
    received, silent_s = b"", min(silent_s or SILENT_S, SILENT_S)
    with contextlib.closing(await open_line(node, request)) as line:
        while not received.endswith(b"\n"):
            try:
                async with time_limit(silent_s):
                    piece = await line.read()
            except TimeoutError:
                raise PeerError(f"{node} has not responded for {silent_s:g} s.") from None
            if not piece or len(received) > ANSWER_BYTES_MAX:
                raise PeerError(f"The connection to {node} was lost.")
            received = (received + piece).lstrip()
    response = codec.unpack_json(received)
    if "error" in response:
        raise failures.from_wire(response["error"])
    return response["answer"]


class Answer:
    """The stream on the called node."""

    def __init__(self, work: Coroutine[Any, Any, Any]) -> None:
        self.work = asyncio.create_task(work, name="answer another node")
        self._is_sent = False

    async def read(self) -> bytes:
        if not (await asyncio.wait([self.work], timeout=BEAT_S))[0]:
            return b" "
        if self._is_sent or self.work.cancelled():
            return b""
        self._is_sent = True
        try:
            response = {"answer": self.work.result()}
        except QuireError as error:
            response = {"error": failures.to_wire(error)}
        return codec.pack_json(response) + b"\n"

    async def write(self, data: bytes) -> None:
        raise ConnectionResetError

    def close(self) -> None:
        self.work.cancel()
