"""The page of a machine's console: what it offers, by which policy, and to whom."""

from __future__ import annotations

from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any

import pytest

from cluster.control import access_requests as ask
from datacenter import gateway
from datacenter.consoles.views import kinds_of
from tests.cast import ALICE
from tests.datacenter.reader import Reader
from tests.node.alone import Alone, alone

ROOT = "root@pam"


@pytest.fixture
async def node(tmp_path: Path, settings: Any) -> AsyncIterator[Alone]:
    async with alone(tmp_path / "alpha", hypervisor="simulated") as started:
        settings.QUIRE_SOCKET = str(started.daemon.options.socket)
        await started.write("nodes/alpha/qemu-server/100.conf", "name: web\nmemory: 64\nserial0: socket\n")
        yield started
        await gateway.client().close()


async def test_only_its_own_document_may_make_styles(node: Alone) -> None:
    answer = await Reader(node, ROOT).get("/consoles/100")
    assert answer.status_code == 200
    policy = answer.headers["Content-Security-Policy"]
    assert "style-src 'self' 'unsafe-inline';" in policy and "script-src 'self';" in policy
    other = await Reader(node, ROOT).get("/machines/100")
    assert "unsafe-inline" not in other.headers["Content-Security-Policy"]


async def test_only_the_embedded_console_may_be_framed_and_only_by_this_site(node: Alone) -> None:
    root = Reader(node, ROOT)
    section = await root.get("/machines/100/console")
    assert 'src="/consoles/100?embedded=1"' in section.content.decode()
    assert "frame-src 'self'" in section.headers["Content-Security-Policy"]
    for query, ancestors, option in (({}, "'none'", "DENY"), ({"embedded": "1"}, "'self'", "SAMEORIGIN")):
        headers = (await root.get("/consoles/100", **query)).headers
        assert f"frame-ancestors {ancestors};" in headers["Content-Security-Policy"]
        assert headers["X-Frame-Options"] == option


async def test_a_page_has_the_keys_of_what_it_shows(node: Alone) -> None:
    root = Reader(node, ROOT)
    screen, text = await root.page("/consoles/100/screen"), await root.page("/consoles/100/text")
    assert 'data-press="Ctrl+Alt+Del"' in screen and 'data-press="Ctrl+C"' not in screen
    assert 'data-press="Ctrl+C"' in text and 'data-socket="/consoles/100/text?' in text
    assert (await root.get("/consoles/100/smell")).status_code == 404


@pytest.mark.parametrize(("viewer", "kind"), [("novnc", "screen"), ("xtermjs", "text")])
async def test_the_address_that_proxmox_ve_gives_a_console_leads_to_it(node: Alone, viewer: str, kind: str) -> None:
    root = Reader(node, ROOT)
    answer = await root.get("/", console="kvm", vmid="100", node="alpha", **{viewer: "1"})
    assert (answer.status_code, answer.headers["Location"]) == (302, f"/consoles/100/{kind}")
    assert (await root.get("/", console="kvm", vmid="../api")).status_code == 200


async def test_who_may_look_but_not_touch_gets_no_console(node: Alone) -> None:
    await node.ask(ask.UserAdd(ROOT, ALICE))
    await node.ask(ask.AclChange(ROOT, "/vms/100", ["PVEAuditor"], users=[ALICE]))
    answer = await Reader(node, ALICE).get("/consoles/100")
    assert answer.status_code == 403 and b"VM.Console" in answer.content


@pytest.mark.parametrize(
    ("config", "kinds"),
    [
        ({}, ["screen"]), ({"serial0": "socket"}, ["screen", "text"]), ({"serial0": "/dev/ttyS0"}, ["screen"]),
        ({"serial1": "socket", "vga": "serial1"}, ["text"]), ({"vga": "none"}, ["screen"]),
    ],
)  # fmt: skip
def test_what_a_machine_has_to_open_follows_its_settings(config: dict[str, Any], kinds: list[str]) -> None:
    assert kinds_of(config) == kinds
