"""What Proxmox VE's terminal page says on its line, taken apart: who it is, then keys, sizes and signs of life. Pure.

One line `USER:TICKET`, then any number of `0:LENGTH:BYTES` (typed), `1:COLUMNS:ROWS:` (its size) and `2` (it is there).
"""

from __future__ import annotations

import re

from cluster.errors import InvalidInput

TYPED_BYTES_MAX = 1 << 20
_HEAD = re.compile(rb"0:([0-9]{1,7}):|1:([0-9]{1,5}):([0-9]{1,5}):|2")
_HEAD_BYTES_MAX = 14
CELLS_MAX = 9999


def encode(typed: bytes, size: tuple[int, int] | None) -> bytes:
    return (b"1:%d:%d:" % size if size else b"") + (b"0:%d:%b" % (len(typed), typed) if typed else b"")


class TerminalMessages:
    """Bytes in as they arrive, typed bytes out. `size` is the latest number of columns and rows."""

    def __init__(self, greeting: str = "") -> None:
        self._greeting = greeting.encode() + b"\n" if greeting else None
        self.size: tuple[int, int] | None = None
        self._received = bytearray()

    @property
    def is_greeted(self) -> bool:
        return self._greeting is None

    def feed(self, data: bytes) -> bytes:
        """Raises InvalidInput for a stranger, and for what is no such message."""
        self._received += data
        if self._greeting is not None:
            if len(self._received) < len(self._greeting) and self._greeting.startswith(self._received):
                return b""
            if not self._received.startswith(self._greeting):
                raise InvalidInput("The terminal did not authenticate.")
            del self._received[: len(self._greeting)]
            self._greeting = None
        return b"".join(iter(self._next, b""))

    def _next(self) -> bytes:
        """What the next messages have typed; nothing when the rest is still to come."""
        while self._received:
            head = _HEAD.match(self._received)
            if head is None:
                if len(self._received) > _HEAD_BYTES_MAX or not re.match(rb"[01](:|$)", self._received):
                    raise InvalidInput("The terminal sent an invalid message.")
                return b""
            if head[2]:
                self.size = min(int(head[2]), CELLS_MAX), min(int(head[3]), CELLS_MAX)
            size = int(head[1] or 0)
            end = head.end() + size
            if size > TYPED_BYTES_MAX:
                raise InvalidInput(f"At most {TYPED_BYTES_MAX} bytes can be typed at once.")
            if len(self._received) < end:
                return b""
            typed = bytes(self._received[head.end() : end])
            del self._received[:end]
            if typed:
                return typed
        return b""
