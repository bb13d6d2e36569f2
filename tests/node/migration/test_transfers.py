"""Streams between two nodes in one process, with real relays and TLS on the loopback network."""

import asyncio
import contextlib
import os
import socket
import time
from datetime import UTC, datetime
from pathlib import Path
from types import SimpleNamespace

import pytest
import time_machine
from msgspec.structs import replace

from cluster.control import relay
from cluster.errors import PeerError
from cluster.guests.routes import Route
from cluster.membership.keys import KEY_ACTIVE
from cluster.node.certificates import migration_authority
from cluster.node.migration import tunnel_ports
from cluster.node.migration.outbound import Outbound
from cluster.node.migration.planning import Wish
from cluster.node.migration.tunnel import Tunnel
from cluster.replica.operations import Mkdir, Write
from cluster.storage import streams
from lab import processes
from tests import preloaded
from tests.node.migration.hall import ROOT
from tests.waiting import until

ROUTE = Route("127.0.0.2", "127.0.0.3", "127.0.0.2/31")
DATA = os.urandom(3 << 20)


@pytest.fixture
async def pair(hall, tmp_path):
    """alpha sends along ROUTE, where its site does not listen."""
    source, target = hall.alpha.migration.transfers, hall.beta.migration.transfers
    with socket.create_server((ROUTE.source, 0)) as free:
        source.ports.port = free.getsockname()[1]
    (image := tmp_path / "image").write_bytes(DATA)
    os.truncate(image, 1 << 30)
    (copy := tmp_path / "copy").touch()
    log = []

    async def transfer(stream, **changed):
        reading = tunnel.start(streams.read(str(image), stream.sink))
        pickup = replace(stream.pickup, **changed)
        await target.receive("alpha", stream.ticket, pickup, lambda data: streams.write(str(copy), data))
        await reading
        with copy.open("rb") as file:
            assert file.read(len(DATA)) == DATA
        assert copy.stat().st_size == 1 << 30 and copy.stat().st_blocks << 9 < 2 * len(DATA)

    async with contextlib.aclosing(Tunnel(source.offers, 0)) as tunnel:
        outbound = Outbound(source, tunnel, "beta", ROUTE, log.append)
        yield SimpleNamespace(outbound=outbound, tunnel=tunnel, target=target, log=log, transfer=transfer)


@contextlib.contextmanager
def closed_port():
    with socket.socket() as bound:
        bound.bind((ROUTE.source, 0))
        yield bound.getsockname()[1]


def relays():
    return [each.pid for each in preloaded.running() if "cluster.control.relay" in processes.command(each.pid)]


async def test_relays_carry_the_stream_at_the_limit_and_listen_only_meanwhile(pair):
    pair.tunnel.limit, began_s = 4 << 20, time.monotonic()
    async with pair.outbound.stream() as stream:
        assert stream.pickup.relay_port in relay.PORTS
        (pid,) = relays()
        assert "Uid:\t0\t" not in Path(f"/proc/{pid}/status").read_text()
        await pair.transfer(stream)
    assert time.monotonic() - began_s > 0.6 and len(DATA) < pair.tunnel.sent < len(DATA) + 1000
    assert pair.log == [] and relays() == []
    with pytest.raises(ConnectionRefusedError):
        await asyncio.open_connection(ROUTE.source, stream.pickup.tunnel_port)


async def test_a_closed_port_falls_back_to_the_tunnel_on_the_same_network(pair, hall):
    async with pair.outbound.stream() as stream:
        with closed_port() as port:
            await pair.transfer(stream, relay_port=port)
    async with pair.outbound.stream() as stream:
        assert not stream.pickup.relay_port
        await pair.transfer(stream)
    (line,) = pair.log
    assert "60000 to 60050" in line and hall.lines == []


async def test_an_unreachable_network_fails_instead_of_using_the_main_address(pair, hall):
    async with pair.outbound.stream() as stream:
        with closed_port() as port, pytest.raises(PeerError, match="from 127.0.0.3 to alpha at 127.0.0.2"):
            await pair.transfer(stream, relay_port=port, tunnel_port=port)
    assert hall.lines == [] and pair.tunnel.sent == 0


@pytest.mark.parametrize("port", ["relay_port", "tunnel_port"])
async def test_other_clients_are_refused_and_cannot_end_the_transfer(pair, hall, port):
    async with pair.outbound.stream() as stream:
        authority, place = stream.pickup.authority, (ROUTE.source, getattr(stream.pickup, port))
        beta = await pair.target.certificates.credentials(authority)
        stored = migration_authority.read(hall.store.tree.read(migration_authority.PATH))
        foreign = migration_authority.issue(migration_authority.create((), "", datetime.now(UTC)), "beta")
        for credentials, ticket, address in (
            (replace(foreign, authority=beta.authority), stream.ticket, ROUTE.target),
            (await hall.gamma.migration.certificates.credentials(authority), stream.ticket, ROUTE.target),
            (migration_authority.issue(stored, "qemu.beta"), stream.ticket, ROUTE.target),
            (beta, "0" * 32, ROUTE.target),
            (beta, stream.ticket, "127.0.0.4"),
        ):
            pickup = replace(stream.pickup, target=address, tunnel_port=place[1])
            with pytest.raises(PeerError):
                await tunnel_ports.connect(pickup, "alpha", ticket, credentials.client_context())
        with contextlib.ExitStack() as idle:
            for _ in range(relay.HANDSHAKES_MAX + 5):
                writer = (await asyncio.open_connection(*place, local_addr=(ROUTE.target, 0)))[1]
                idle.callback(writer.close)
            await pair.transfer(stream, **({"relay_port": 0} if port == "tunnel_port" else {}))
        assert any("slower tunnel" in line for line in pair.log) == (port == "tunnel_port")
        with pytest.raises(PeerError):  # the ticket is used up
            await tunnel_ports.connect(stream.pickup, "alpha", stream.ticket, beta.client_context())


async def rotate_key(hall):
    """As after the removal of a node. The next transfer replaces the CA."""
    folder = Mkdir(KEY_ACTIVE.rpartition("/")[0], parents=True)
    await hall.store.propose([folder, Write(KEY_ACTIVE, os.urandom(32))], ROOT)


@pytest.mark.parametrize("path", [{}, {"relay_port": 0}], ids=["relay", "tunnel"])
async def test_a_stream_arrives_although_a_parallel_transfer_has_replaced_the_ca(pair, hall, path):
    async with contextlib.AsyncExitStack() as streams_open:
        first = await streams_open.enter_async_context(pair.outbound.stream())
        await rotate_key(hall)
        replacement = await hall.alpha.migration.certificates.authority()
        opening = asyncio.create_task(streams_open.enter_async_context(pair.outbound.stream()))
        await pair.transfer(first, **path)
        second = await opening
        await pair.transfer(second, **path)
    assert first.pickup.authority != second.pickup.authority == replacement


@pytest.mark.parametrize("port", ["relay_port", "tunnel_port"])
async def test_a_replaced_ca_is_refused_for_new_streams(pair, hall, port):
    certificates = pair.target.certificates
    replaced = await certificates.authority()
    await rotate_key(hall)
    async with pair.outbound.stream() as stream:
        current = await certificates.credentials(stream.pickup.authority)
        outdated = replace(await certificates.credentials(replaced), authority=current.authority)
        pickup = replace(stream.pickup, tunnel_port=getattr(stream.pickup, port))
        with pytest.raises(PeerError):
            await tunnel_ports.connect(pickup, "alpha", stream.ticket, outdated.client_context())
        await pair.transfer(stream)


async def test_only_the_latest_replaced_cas_are_stored(hall):
    for _ in range(migration_authority.PREVIOUS_MAX + 3):
        await rotate_key(hall)
        await hall.alpha.migration.certificates.authority()
    stored = hall.store.tree.read(migration_authority.PATH)
    assert stored.count(b"BEGIN CERTIFICATE") == 1 + migration_authority.PREVIOUS_MAX


async def test_the_target_refuses_a_source_with_another_name(pair, tmp_path):
    async with pair.outbound.stream() as stream:
        with pytest.raises(PeerError, match="certificate verify failed"):
            await pair.target.receive(
                "gamma", stream.ticket, stream.pickup, lambda data: streams.write(str(tmp_path / "copy"), data)
            )
    assert pair.tunnel.sent == 0


async def test_an_interrupted_stream_is_not_continued_by_the_tunnel(pair):
    pair.tunnel.limit = 64 << 10
    async with pair.outbound.stream() as stream:
        (pid,) = relays()
        transfer = asyncio.create_task(pair.transfer(stream))
        await until(lambda: pair.tunnel.sent)
        os.kill(pid, 9)
        with pytest.raises(PeerError, match="was interrupted"):
            await transfer


async def test_the_estimate_is_measured_on_the_route(hall):
    await hall.alpha.make(runs=False)
    planning = hall.alpha.migration.planning
    planned, _ = await planning.checked(Wish(100, "beta"), found := hall.alpha.files.here(100))
    (migrant,) = (await planning.situation([found])).migrants
    assert (await planning.forecast(migrant, planned)).size == planned.disk_bytes


@pytest.mark.parametrize(
    ("given", "expected"),
    [
        ({}, 7000),
        ({"storages": {"": "fast"}}, 2000),
        ({"storages": {"": "fast"}, "limit_kib_s": 9000}, 9000),
        ({"storages": {"": "fast"}, "limit_kib_s": 9000, "user": "alice@pve"}, 2000),
    ],
)
async def test_a_migration_has_the_limit_of_its_storages(hall, given, expected):
    limits = Write("storage.cfg", b"dir: fast\n\tpath /fast\n\tbwlimit migration=2000\n")
    await hall.store.propose([limits, Write("datacenter.cfg", b"bwlimit: default=7000\n")], ROOT)
    await hall.alpha.make(runs=False)
    planning, wish = hall.alpha.migration.planning, Wish(100, "beta", **given)
    assert (
        planning.limit(wish, (await planning.checked(wish, hall.alpha.files.here(100)))[0], live=False)
        == expected << 10
    )


@pytest.mark.parametrize("offset_days", [-4000, 30])
async def test_a_ca_that_was_created_with_a_wrong_clock_is_valid(pair, hall, offset_days):
    """OpenSSL verifies it with the real clock."""
    with time_machine.travel(time.time() + offset_days * 86400, tick=True):
        await hall.alpha.migration.certificates.authority()
        async with pair.outbound.stream() as stream:
            await pair.transfer(stream)
