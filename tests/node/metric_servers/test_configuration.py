"""Metric servers through the API and the dialogs: their files, their tokens, and servers that fail."""

import asyncio
import contextlib
import socket

import pytest

from cluster.errors import Unavailable
from cluster.formats.sections import Section
from cluster.metric_servers import config, lines
from cluster.node.metric_servers.client import Client
from tests.datacenter.reader import Reader
from tests.node.alone import alone
from tests.node.metric_servers.servers import SERVERS
from tests.places import ADDRESS, own_port
from tests.security.populated import ROOT
from tests.waiting import until, until_shown

DB, TOKEN, EVE, PAGE = f"{SERVERS}/db", "priv/metricserver/db.pw", "eve@pve", "/datacenter/options/metric-servers"
INFLUXDB = {"type": "influxdb", "server": ADDRESS, "port": "1", "disable": "1"}
OPENTELEMETRY = f"opentelemetry: otel\n\tserver {ADDRESS}\n\tport 1\n\totel-headers c2VjcmV0\n"


@contextlib.asynccontextmanager
async def http_server(response):
    """Yields its port and the heads of the requests. Without a response, it stalls until the client closes."""
    heads, served = [], []

    async def serve(reader, writer):
        with contextlib.closing(writer), contextlib.suppress(OSError, EOFError):
            heads.append((await reader.readuntil(b"\r\n\r\n")).decode())
            writer.write(response)
            await reader.read()

    def accept(*streams):
        served.append(asyncio.create_task(serve(*streams)))

    async with await asyncio.start_server(accept, ADDRESS, 0) as server:
        yield str(server.sockets[0].getsockname()[1]), heads
        for task in served:
            task.cancel()
        await asyncio.gather(*served, return_exceptions=True)


async def test_an_imported_configuration_is_listed_edited_and_preserved(site):
    await site.node.write("status.cfg", f"graphite:\n\tserver {ADDRESS}\n\tdisable\n\n{OPENTELEMETRY}")
    await site.api("POST", DB, **INFLUXDB, bucket="my data", token="secret")
    await site.api("PUT", f"{SERVERS}/graphite", path="a.b")
    assert site.text("status.cfg") == (
        f"graphite: graphite\n\tdisable\n\tserver {ADDRESS}\n\tpath a.b\n\n{OPENTELEMETRY}\n"
        f"influxdb: db\n\tdisable\n\tport 1\n\tserver {ADDRESS}\n\tbucket my data\n"
    )
    assert site.text(TOKEN) == "secret"
    assert await site.api("GET", DB) == INFLUXDB | {"port": 1, "disable": 1, "bucket": "my data"}
    listed = [(each["id"], each["port"], each["disable"]) for each in await site.api("GET", SERVERS)]
    assert listed == [("db", 1, 1), ("graphite", 2003, 1), ("otel", 1, 0)]
    await until_shown(lambda: Reader(site.node, ROOT).page(PAGE), "does not support the type opentelemetry")

    before = site.text("status.cfg")
    for method, path, values, reason in (
        ("POST", DB, INFLUXDB, "Metric server 'db' already exists"),
        ("POST", f"{DB}2", INFLUXDB | {"type": "opentelemetry", "otel-path": "/"}, "not support opentelemetry"),
        ("POST", f"{DB}2", INFLUXDB | {"influxdbproto": "http", "disable": "0"}, "Connection refused"),
        ("GET", f"{DB}2", {}, "status server entry 'db2' does not exist"),
        ("PUT", f"{DB}2", {}, "no such server 'db2'"),
        ("PUT", DB, {"proto": "tcp"}, "proto is not an option of the type influxdb"),
        ("PUT", DB, {"delete": "port"}, "is required"),
        ("PUT", DB, {"mtu": "511"}, "from 512 to 65536"),
        ("PUT", DB, {"bucket": "a\n\tserver b"}, "control characters"),
        ("PUT", DB, {"token": "a\r\nHost: b"}, "printable"),
        ("PUT", DB, {"digest": "00"}, "detected modified configuration"),
    ):
        assert reason in await site.failure(method, path, **values)
    assert site.text("status.cfg") == before

    for name in ("db", "otel"):
        await site.api("DELETE", f"{SERVERS}/{name}")
    assert site.daemon.local_store.tree.read(TOKEN) is None
    await until(lambda: not site.daemon.metric_servers.conditions())


async def test_a_stored_token_never_follows_a_changed_address(site):
    await site.node.write("user.cfg", f"user:{EVE}:1:0::::::\nacl:1:/:{EVE}:Administrator:\n")
    values = INFLUXDB | {"server": "db.invalid", "influxdbproto": "https"}  # disabled, so nothing is sent
    await site.api("POST", DB, **values, token="stored")
    moves = {
        "server": "b.invalid",
        "port": "2",
        "influxdbproto": "http",
        "api-path-prefix": "a",
        "verify-certificate": "0",
    }
    for key, value in moves.items():
        assert "must be entered again" in await site.failure("PUT", DB, user=EVE, **{key: value})
    assert (await site.call(EVE, "PUT", DB, {"bucket": "other"})).status_code == 200 and site.text(TOKEN) == "stored"
    for local in (ADDRESS, "localhost", "::1"):
        assert "Only root@pam" in await site.failure("PUT", DB, user=EVE, server=local, token="own")

    await site.node.write("status.cfg", "")  # as by an editor, which leaves the token
    assert "already stored" in await site.failure("POST", DB, user=EVE, **values)
    assert (await site.call(EVE, "POST", DB, values | {"token": "own"})).status_code == 200
    assert site.text(TOKEN) == "own"


async def test_the_dialog_keeps_the_token_and_restores_defaults(site):
    await site.api("POST", DB, **INFLUXDB, influxdbproto="http", bucket="old", token="stored")
    browser, url = Reader(site.node, ROOT), f"{PAGE}/edit-influxdb"
    page = await browser.page(url, id="db")
    assert 'value="old"' in page and "stored" not in page
    await browser.post(url, id="db", **INFLUXDB, influxdbproto="http", bucket="", organization="new", token="")
    assert await site.api("GET", DB) == INFLUXDB | {
        "port": 1,
        "disable": 1,
        "influxdbproto": "http",
        "organization": "new",
    }
    assert site.text(TOKEN) == "stored"


async def test_a_stalled_server_holds_one_request_and_delays_no_other(tmp_path, monkeypatch):
    monkeypatch.setattr("cluster.node.metric_servers.sender.EVERY_S", 0.05)
    async with http_server(b"") as (stalled, waiting), http_server(b"HTTP/1.1 204 OK\r\n\r\n") as (port, heads):
        section = f"\n\tserver {ADDRESS}\n\tinfluxdbproto http\n\ttimeout 0\n\tport "
        async with alone(tmp_path / "alpha") as node:
            await node.write(TOKEN, "secret\n")
            await node.write(
                "status.cfg",
                f"influxdb: slow{section}{stalled}\n\ninfluxdb: db{section}{port}\n\tbucket a&b\n"
                f"\tapi-path-prefix in/\n\ngraphite: dead\n\tserver {ADDRESS}\n\tport {own_port()}\n",
            )
        waiting.clear()
        async with alone(tmp_path / "alpha") as node:  # it finds the servers at its start
            (failure,) = await until(node.daemon.metric_servers.conditions)
            assert failure.key == "metrics-failed/alpha/dead" and "Connection refused" in failure.sentence
            await until(lambda: len(heads) > 3 and waiting)
        assert len(waiting) == 1 and "secret" not in waiting[0]
        assert heads[0].startswith("POST /in/api/v2/write?org=proxmox&bucket=a%26b HTTP/1.1\r\n")
        assert "\r\nAuthorization: Token secret\r\n" in heads[0]


@pytest.mark.parametrize(
    ("host", "response", "reason"),
    [
        (ADDRESS, b"", "did not respond in time"),
        (ADDRESS, b"Token secret\r\n\r\n", "not valid HTTP"),
        (ADDRESS, b"HTTP/1.1 302 secret\r\nLocation: /\r\n\r\n", "responded with 302 Found"),
        (str(int.from_bytes(socket.inet_aton(ADDRESS))), b"", "not allowed"),  # a name that resolves to loopback
    ],
)
async def test_a_failure_has_a_reason_without_the_response(host, response, reason):
    async with http_server(response) as (port, _):
        section = Section("influxdb", "db", {"server": host, "port": port, "influxdbproto": "http"})
        section.properties["timeout"] = "30" if response else "1"
        with pytest.raises(Unavailable, match=reason) as raised:
            await Client(config.server_of(section, "secret")).check()
    assert "secret" not in raised.value.message


def test_graphite_gets_plain_numbers_in_batches_of_whole_lines():
    fields = {"a": 1e-5, "b": 10**15, "c": float("nan"), "type": "virtual", "d": 0}
    text = lines.graphite([lines.Point("nodes.n", {}, fields, "nics", "eth0.5")], 7, "p")
    assert lines.batches(text, 80) == [
        b"p.nodes.n.nics.eth0-5.a 0.00001 7\np.nodes.n.nics.eth0-5.b 1000000000000000 7\n",
        b"p.nodes.n.nics.eth0-5.d 0 7\n",
    ]
