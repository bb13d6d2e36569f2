"""Lines: bytes both ways on the control socket, until either end closes."""

from __future__ import annotations

import asyncio
from pathlib import Path

import pytest

from cluster.control import status_requests
from cluster.control.client import Client
from cluster.control.line import Line, StreamLine, join
from cluster.errors import InvalidInput, NotFound
from tests.control.sockets import raw_client, serving


@pytest.fixture
def path(tmp_path: Path) -> Path:
    return tmp_path / "control.sock"


class Pipe:
    """A line within this process; what is written to it comes back, in capitals."""

    def __init__(self) -> None:
        self._said: asyncio.Queue[bytes] = asyncio.Queue()
        self.closed = asyncio.Event()

    async def read(self) -> bytes:
        return await self._said.get()

    async def write(self, data: bytes) -> None:
        self._said.put_nowait(b"" if data == b"bye" else data.upper())

    def close(self) -> None:
        self.closed.set()


async def exactly(line: Line, size: int) -> bytes:
    found = b""
    async with asyncio.timeout(10):
        while len(found) < size:
            found += await line.read()
    return found


async def test_bytes_go_both_ways_and_the_far_end_hears_of_the_end(path: Path) -> None:
    far = Pipe()

    async def opened(_request: status_requests.Version) -> Line:
        return far

    async with serving(path, lines={status_requests.Version: opened}):
        line = await Client(path).line(status_requests.Version())
        await line.write(b"a" * 200_000)
        assert await exactly(line, 200_000) == b"A" * 200_000
        line.close()
        await asyncio.wait_for(far.closed.wait(), 10)


async def test_when_the_far_end_closes_what_it_said_last_still_arrives(path: Path) -> None:
    far = Pipe()

    async def opened(_request: status_requests.Version) -> Line:
        return far

    async with serving(path, lines={status_requests.Version: opened}):
        line = await Client(path).line(status_requests.Version())
        await line.write(b"last words")
        assert await exactly(line, 10) == b"LAST WORDS"
        await line.write(b"bye")
        assert await asyncio.wait_for(line.read(), 10) == b""
        line.close()


async def test_a_line_that_cannot_be_opened_says_why(path: Path) -> None:
    async def refused(_request: status_requests.Version) -> Line:
        raise NotFound("VM 100 not running")

    async with serving(path, lines={status_requests.Version: refused}):
        with pytest.raises(NotFound, match="VM 100 not running"):
            await Client(path).line(status_requests.Version())


async def test_a_line_wants_a_connection_of_its_own(path: Path) -> None:
    waiting = asyncio.Event()

    async def slow(_request: status_requests.Status) -> None:
        await waiting.wait()

    async def opened(_request: status_requests.Version) -> Line:
        return Pipe()

    async with (
        serving(path, {status_requests.Status: slow}, lines={status_requests.Version: opened}),
        raw_client(path) as client,
    ):
        client.ask(1, "status")
        client.ask(2, "version")
        said = await client.next()
        assert (said["id"], said["error"]["code"]) == (2, InvalidInput.code)
        waiting.set()


async def test_two_lines_are_joined_until_one_closes() -> None:
    far = Pipe()
    server_ends: asyncio.Queue[Line] = asyncio.Queue()

    async def accept(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        server_ends.put_nowait(StreamLine(reader, writer))

    server = await asyncio.start_server(accept, "127.0.0.1", 0)
    async with server:
        near = StreamLine(*await asyncio.open_connection(*server.sockets[0].getsockname()))
        joined = asyncio.create_task(join(await server_ends.get(), far))
        await near.write(b"hello")
        assert await exactly(near, 5) == b"HELLO"
        near.close()
        await asyncio.wait_for(joined, 10)
        assert far.closed.is_set()
