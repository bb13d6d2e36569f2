"""A pseudo-terminal as a line: the serial port of a machine that was made in libvirt, or a program's."""

from __future__ import annotations

import asyncio
import os
import termios
from io import FileIO

from cluster.control.line import Line, StreamLine


async def open_terminal(path: str) -> Line:
    """Raises OSError."""
    return await line_of(os.open(path, os.O_RDWR | os.O_NOCTTY | os.O_NONBLOCK))


async def run_at_terminal(command: list[str], environment: dict[str, str]) -> Line:
    """Closing the line hangs the program up, and so does the end of this process."""
    near, far = os.openpty()
    line = await line_of(near)
    try:
        termios.tcsetwinsize(far, (24, 80))
        await asyncio.create_subprocess_exec(
            "setsid", "--ctty", *command, stdin=far, stdout=far, stderr=far, env=environment
        )
    finally:
        os.close(far)
    return line


async def line_of(device: int) -> Line:
    loop, reader = asyncio.get_running_loop(), asyncio.StreamReader()
    reading, _ = await loop.connect_read_pipe(lambda: asyncio.StreamReaderProtocol(reader), FileIO(device))
    writing, flow = await loop.connect_write_pipe(
        lambda: asyncio.StreamReaderProtocol(asyncio.StreamReader()), FileIO(os.dup(device), "w")
    )
    return _Terminal(reading, reader, asyncio.StreamWriter(writing, flow, None, loop))


class _Terminal(StreamLine):
    def __init__(self, reading: asyncio.ReadTransport, reader: asyncio.StreamReader, writer: asyncio.StreamWriter):
        super().__init__(reader, writer)
        self._reading = reading

    def close(self) -> None:
        self._reading.close()
        super().close()
