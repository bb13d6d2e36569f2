"""Limits the rate at which a program reads its input."""

from __future__ import annotations

import contextlib
import os
import threading
import time
from collections.abc import Iterator
from typing import IO

PIECE_BYTES, BURST_S = 64 << 10, 0.05


@contextlib.contextmanager
def paced(stream: IO[bytes], limit_kib_s: int) -> Iterator[IO[bytes]]:
    """Yields a pipe with the bytes of `stream`, or without a limit the stream itself."""
    if not limit_kib_s:
        yield stream
        return
    readable, writable = os.pipe()

    def carry() -> None:
        due_s = 0.0
        with contextlib.suppress(BrokenPipeError), open(writable, "wb") as pipe:
            while piece := os.read(stream.fileno(), min(PIECE_BYTES, limit_kib_s << 10)):
                due_s = max(due_s, time.monotonic() - BURST_S) + len(piece) / (limit_kib_s << 10)
                time.sleep(max(due_s - time.monotonic(), 0))
                pipe.write(piece)

    thread = threading.Thread(target=carry, daemon=True)
    try:
        with open(readable, "rb") as pipe:
            thread.start()
            yield pipe
    finally:
        thread.join()
