"""The TCP port that vncproxy opens for a VNC client."""

import asyncio
import contextlib

import pytest

from cluster.control.session_requests import SessionEndAll
from cluster.node.guests.console import vnc_port
from tests.waiting import DEADLINE_S

USER, VM = "ann@pve", "/nodes/alpha/qemu/100"


class Port:
    def __init__(self, offer, cleanup):
        self.number, self.password, self._cleanup = int(offer["port"]), offer["password"], cleanup

    async def connect(self):
        reader, writer = await asyncio.open_connection("127.0.0.1", self.number)
        self._cleanup.callback(writer.close)
        assert await reader.readexactly(12) == b"RFB 003.008\n"
        return reader, writer

    async def challenged(self):
        reader, writer = await self.connect()
        writer.write(b"RFB 003.008\n\2")
        return reader, writer, (await reader.readexactly(18))[2:]

    async def console(self):
        reader, writer, challenge = await self.challenged()
        writer.write(vnc_port._response(self.password, challenge) + b"\1")
        assert (await reader.readexactly(43)).endswith(b"simulated guest")
        return reader


@pytest.fixture
async def port(site):
    await site.api("POST", "/nodes/alpha/qemu", vmid="100", memory="64", start="1")
    await site.add_vm_admin(USER)
    with contextlib.ExitStack() as cleanup:
        yield Port((await site.call(USER, "POST", f"{VM}/vncproxy", {})).json()["data"], cleanup)


async def test_the_console_closes_when_its_session_is_revoked(site, port, monkeypatch):
    monkeypatch.setattr(vnc_port, "RECHECK_S", 0.01)
    console = await port.console()
    await site.node.ask(SessionEndAll("root@pam", USER))
    assert await asyncio.wait_for(console.read(), DEADLINE_S) == b""


async def test_connections_that_close_at_once_are_not_attempts(port):
    for _ in range(5):
        (await port.connect())[1].close()
    await port.console()


async def test_silent_connections_do_not_block_the_client_and_the_oldest_are_closed(port):
    silent = [await port.connect() for _ in range(20)]
    assert await silent[0][0].read() == b""
    await port.console()
    assert await silent[-1][0].read() == b""


async def test_parallel_handshakes_get_no_more_attempts(port):
    clients = [await port.challenged() for _ in range(4)]
    for (_, writer, challenge), password in zip(clients, ("a", "b", "c", port.password), strict=True):
        writer.write(vnc_port._response(password, challenge))
    assert [(await reader.read())[:4] for reader, _, _ in clients] == [b"\0\0\0\1"] * 3 + [b""]
