"""Reads the status of corosync-qdevice from its local socket."""

from __future__ import annotations

import asyncio
from pathlib import Path

from cluster.deadline import time_limit
from cluster.errors import Unavailable

SOCKET = Path("/var/run/corosync-qdevice/corosync-qdevice.sock")
KEYS = ("Algorithm", "Echo reply", "Last poll call", "Model", "QNetd host", "State", "TLS active", "Tie-breaker")
ANSWER_BYTES_MAX = 64 << 10
DEADLINE_S = 3.0


async def status(socket: Path = SOCKET) -> dict[str, str]:
    """Empty if no QDevice is running. Raises Unavailable."""
    if not socket.exists():
        return {}
    try:
        async with time_limit(DEADLINE_S):
            reader, writer = await asyncio.open_unix_connection(socket)
            try:
                writer.write(b"status verbose\n")
                await writer.drain()
                output = b""
                while len(output) < ANSWER_BYTES_MAX and (part := await reader.read(ANSWER_BYTES_MAX)):
                    output += part
            finally:
                writer.close()
    except ConnectionRefusedError:
        return {}
    except (OSError, TimeoutError) as error:
        raise Unavailable(f"corosync-qdevice cannot be queried: {type(error).__name__}.") from None
    return parse(output.decode(errors="replace"))


def parse(text: str) -> dict[str, str]:
    """Ignores indented lines, which are list items."""
    pairs = (line.partition(":") for line in text.splitlines() if line[:1].strip())
    return {key.strip(): value.strip() for key, _, value in pairs if key.strip() in KEYS}
