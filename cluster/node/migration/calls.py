"""A call to another node that may take hours: a line with a blank every second, then the answer as one line of JSON.

Silence means that the node or the way to it is dead. Closing the line ends the work at the other end.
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


async def call(open_line: OpenLine, node: str, asked: Wanted) -> Any:
    """Raises PeerError, and what the other node has raised."""
    heard = b""
    with contextlib.closing(await open_line(node, asked)) as line:
        while not heard.endswith(b"\n"):
            try:
                async with time_limit(SILENT_S):
                    piece = await line.read()
            except TimeoutError:
                raise PeerError(f"{node} has not responded for {SILENT_S:g} s.") from None
            if not piece or len(heard) > ANSWER_BYTES_MAX:
                raise PeerError(f"The connection to {node} was lost.")
            heard = (heard + piece).lstrip()
    told = codec.unpack_json(heard)
    if "error" in told:
        raise failures.from_wire(told["error"])
    return told["answer"]


class Answer:
    """The line of who is called."""

    def __init__(self, work: Coroutine[Any, Any, Any]) -> None:
        self.work = asyncio.create_task(work, name="answer another node")
        self._is_told = False

    async def read(self) -> bytes:
        if not (await asyncio.wait([self.work], timeout=BEAT_S))[0]:
            return b" "
        if self._is_told or self.work.cancelled():
            return b""
        self._is_told = True
        try:
            told = {"answer": self.work.result()}
        except QuireError as error:
            told = {"error": failures.to_wire(error)}
        return codec.pack_json(told) + b"\n"

    async def write(self, data: bytes) -> None:
        raise ConnectionResetError

    def close(self) -> None:
        self.work.cancel()
