"""A text console that speaks the protocol of Proxmox VE's terminal clients."""

from __future__ import annotations

import asyncio

from cluster.control.line import Line
from cluster.errors import InvalidInput
from cluster.guests.terminal import TerminalMessages, encode


class TerminalLine:
    """With `resizes`, `line` speaks that protocol too, without the greeting."""

    def __init__(self, line: Line, user: str, ticket: str, *, resizes: bool = False) -> None:
        self._resizes = resizes
        self._line, self._messages = line, TerminalMessages(f"{user}:{ticket}")
        self._greeted = asyncio.Event()
        self._has_answered = False

    async def read(self) -> bytes:
        if not self._has_answered:
            await self._greeted.wait()
            self._has_answered = True
            return b"OK" if self._messages.is_greeted else b""
        return await self._line.read()

    async def write(self, data: bytes) -> None:
        try:
            typed = self._messages.feed(data)
        except InvalidInput as error:
            self.close()
            raise ConnectionAbortedError(error.message) from None
        if self._messages.is_greeted:
            self._greeted.set()
        if sent := encode(typed, self._messages.size) if self._resizes else typed:
            await self._line.write(sent)

    def close(self) -> None:
        self._greeted.set()
        self._line.close()
