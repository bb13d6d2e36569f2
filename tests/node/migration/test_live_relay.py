"""Two real live relays on the loopback network. The test takes the place of both QEMUs."""

import asyncio
import contextlib
import os
import socket
import time
from datetime import UTC, datetime
from types import SimpleNamespace

import pytest
from msgspec.structs import replace

from cluster.control import link_watch
from cluster.control.relay import Job
from cluster.deadline import time_limit
from cluster.node.certificates import migration_authority
from cluster.node.migration import relays

AUTHORITY = migration_authority.create((), "", datetime.now(UTC))
SOURCE = Job(migration_authority.issue(AUTHORITY, "alpha"), "127.0.0.2", "127.0.0.3", "beta", "ticket", 0, 0, 0, 2)
TARGET = Job(migration_authority.issue(AUTHORITY, "beta"), "127.0.0.3", "127.0.0.2", "alpha", "ticket", 0, 0, 0, 2)
DATA = os.urandom(2 << 20)


@contextlib.asynccontextmanager
async def connected(limit=0):
    async def open_stream(number):
        ends = []
        for relay in (source, target):
            assert relay is source or await target.until("wanted") == str(number)
            ours, theirs = socket.socketpair()
            with theirs:
                relay.attach(number, theirs)
            reader, writer = await asyncio.open_connection(sock=ours)
            afterwards.callback(writer.close)
            ends.append(SimpleNamespace(reader=reader, writer=writer))
        return ends

    async with time_limit(60), contextlib.AsyncExitStack() as afterwards:
        reports = []
        started = relays.started_live(replace(SOURCE, limit=limit), lambda *report: reports.append(report))
        source = await afterwards.enter_async_context(started)
        port = int(await source.ready("listening"))
        target = await afterwards.enter_async_context(relays.started_live(replace(TARGET, port=port)))
        await asyncio.gather(source.until("connected"), target.until("connected"))
        yield SimpleNamespace(open=open_stream, reports=reports)


async def test_streams_are_two_way_and_end_separately_after_their_last_byte():
    async with connected() as pair:
        disk, memory = await pair.open(1), await pair.open(0)
        for (near, far), sent in ((disk[::-1], DATA[::-1]), (memory, DATA)):
            far.writer.write(b"never read")
            near.writer.write(b"greeting")
            assert await far.reader.readexactly(8) == b"greeting"
            near.writer.write(sent)
            near.writer.close()
            assert await far.reader.read() == sent


async def test_the_streams_share_the_limit_and_are_counted():
    async with connected(limit=4 << 20) as pair:
        streams, began_s = [await pair.open(0), await pair.open(1)], time.monotonic()
        for near, _ in streams:
            near.writer.write(DATA)
        assert await asyncio.gather(*(far.reader.readexactly(len(DATA)) for _, far in streams)) == [DATA, DATA]
        assert time.monotonic() - began_s > 0.7
    assert sum(int(text) for word, text in pair.reports if word == "sent") == 2 * len(DATA)


@pytest.mark.exhaustive
async def test_a_target_that_stops_reading_is_not_taken_for_a_dead_link():
    async with connected() as pair:
        near, far = await pair.open(1)
        near.writer.write(DATA * 16)
        with pytest.raises(TimeoutError):
            async with time_limit(3 * link_watch.SILENT_S):
                await near.writer.drain()
        assert await far.reader.readexactly(16 * len(DATA)) == DATA * 16
