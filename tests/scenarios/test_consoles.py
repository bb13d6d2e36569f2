"""Consoles as Proxmox VE's clients open them, and as pages do: through a node that does not have the machine."""

from __future__ import annotations

import contextlib
import dataclasses
import json
import socket
from collections.abc import Iterator
from typing import BinaryIO
from urllib.parse import quote, urlencode, urlsplit

import pytest
from cryptography.hazmat.decrepit.ciphers.algorithms import TripleDES
from cryptography.hazmat.primitives.ciphers import Cipher, modes

from demo.visitor import Refused, Visit, Visited, eventually
from tests.datacenter.websocket_line import WebSocketLine
from tests.scenarios.conftest import demo_of
from tests.scenarios.consoles import BINARY, ENDED, NOT_ALLOWED, REFUSED, heard, opened
from tests.waiting import DEADLINE_S

MACHINE = "/nodes/alpha/qemu/100"


@pytest.fixture(scope="module")
def cluster() -> Iterator[Visit]:
    """Two nodes; a pretended machine runs on alpha."""
    with demo_of("loopback", 2, hypervisor="simulated") as visiting:
        visiting.form()
        alpha = visiting["alpha"].sign_in()
        made = alpha.post("/nodes/alpha/qemu", vmid=100, name="web", memory=64, serial0="socket", start=1)
        assert alpha.task_end(made) == "OK"
        eventually(
            "beta sees it run",
            lambda: visiting["beta"].get(f"{MACHINE}/status/current")["status"] == "running",
            DEADLINE_S,
        )
        yield visiting


@pytest.fixture(params=["alpha", "beta"])
def node(request: pytest.FixtureRequest, cluster: Visit) -> Visited:
    return cluster[request.param]


def client(node: Visited, port: int, ticket: str) -> contextlib.AbstractContextManager[WebSocketLine]:
    """As a program that signed in over the API comes for what it asked for."""
    query = urlencode({"port": port, "vncticket": ticket}, quote_via=quote)
    path = f"/api2/json{MACHINE}/vncwebsocket?{query}"
    return opened(node, path, node.headers["Cookie"], Sec_WebSocket_Protocol="binary")


def test_a_terminal_signs_in_types_and_is_answered(node: Visited) -> None:
    asked = node.post(f"{MACHINE}/termproxy")
    with client(node, asked["port"], asked["ticket"]) as line:
        assert b"sec-websocket-protocol: binary" in line.head.lower()
        line.send(f"{asked['user']}:{asked['ticket']}\n".encode())
        assert line.receive() == (BINARY, b"OK")
        line.send(b"1:80:24:")
        line.send(b"0:5:root\r0:11:echo hello\r")
        heard(line, b"echo hello\r\nhello\r\n$ ")


def test_a_screen_speaks_rfb_and_its_ticket_is_also_a_password(node: Visited) -> None:
    asked = node.post(f"{MACHINE}/vncproxy", websocket=1, **{"generate-password": 1})
    assert asked["cert"].startswith("-----BEGIN CERTIFICATE-----")
    assert asked["ticket"].startswith(f"{asked['password']}:PVEVNC:") and len(asked["password"]) == 8
    with client(node, asked["port"], asked["ticket"]) as line:
        heard(line, b"RFB 003.008\n")
        line.send(b"RFB 003.008\n")
        heard(line, b"\x01\x01")
    assert node.task_end(asked["upid"]) == "OK"


def test_a_console_is_opened_once_and_only_with_its_ticket(node: Visited) -> None:
    asked = node.post(f"{MACHINE}/vncproxy")
    with client(node, asked["port"], asked["ticket"][:-8] + "AAAAAA==") as line:
        assert line.closed_with() == REFUSED
    with client(node, asked["port"], asked["ticket"]) as line:
        heard(line, b"RFB")
        with client(node, asked["port"], asked["ticket"]) as second:
            assert second.closed_with() == REFUSED


@contextlib.contextmanager
def vnc_client(node: Visited, port: int, password: str, minor: int = 8) -> Iterator[BinaryIO]:
    """Has sent its response to the challenge of RFC 6143."""
    with socket.create_connection((urlsplit(node.url).hostname, port), 20) as line, line.makefile("rb") as received:
        assert received.read(12) == b"RFB 003.008\n"
        line.sendall(b"RFB 003.00%d\n" % minor)
        assert received.read(4) == b"\0\0\0\2" if minor == 3 else received.read(2) == b"\1\2"
        line.sendall(b"" if minor == 3 else b"\2")
        key = bytes(int(f"{each:08b}"[::-1], 2) for each in password[:8].encode())
        line.sendall(Cipher(TripleDES(key * 3), modes.ECB()).encryptor().update(received.read(16)) + b"\1")  # noqa: S305
        yield received


@pytest.mark.parametrize("minor", [3, 7, 8])
def test_without_websocket_a_vnc_client_connects_to_the_port(node: Visited, minor: int) -> None:
    asked = node.post(f"{MACHINE}/vncproxy")
    with vnc_client(node, asked["port"], "mistyped", minor) as received:
        assert received.read(4) == b"\0\0\0\1"
    with vnc_client(node, asked["port"], asked["ticket"], minor) as received:
        assert received.read(4) == bytes(4) and received.read(39).endswith(b"simulated guest")
    assert node.task_end(asked["upid"]) == "OK"


def test_the_port_listens_only_until_the_console_is_taken_or_guessed_at(cluster: Visit) -> None:
    node = cluster["alpha"]

    def is_closed(offer: dict[str, int]) -> bool:
        with contextlib.suppress(OSError), socket.create_server((urlsplit(node.url).hostname, offer["port"])):
            return True
        return False

    assert is_closed(node.post(f"{MACHINE}/vncproxy", websocket=1))
    asked = node.post(f"{MACHINE}/vncproxy")
    assert not is_closed(asked)
    for _ in range(3):
        with vnc_client(node, asked["port"], "guessing") as received:
            received.read(4)
    eventually("the port closes", lambda: is_closed(asked), DEADLINE_S)
    with client(node, asked["port"], asked["ticket"]) as line:
        heard(line, b"RFB")


def test_who_is_not_signed_in_gets_no_socket(node: Visited) -> None:
    asked = node.post(f"{MACHINE}/vncproxy")
    query = urlencode({"port": asked["port"], "vncticket": asked["ticket"]})
    with opened(node, f"/api2/json{MACHINE}/vncwebsocket?{query}", "a=b") as line:
        assert line.status == 403


def test_a_page_opens_one_without_asking_before(node: Visited) -> None:
    cookie = "=".join(node.browser_cookie())
    with opened(node, "/consoles/100/text", cookie) as line:
        assert json.loads(line.receive()[1]) == {}
        line.send(b"\r")
        heard(line, b"$ ")


@pytest.mark.parametrize("withdrawn", ["privilege", "account"])
def test_an_open_console_closes_when_its_user_loses_access(cluster: Visit, withdrawn: str) -> None:
    root, user = cluster["alpha"], f"{withdrawn}@pve"
    grant = {"path": "/vms/100", "roles": "PVEVMUser", "users": user}
    root.post("/access/users", userid=user, password="correct horse")
    root.put("/access/acl", **grant)
    viewer = dataclasses.replace(root, user=user, password="correct horse").sign_in()
    offer, direct = viewer.post(f"{MACHINE}/vncproxy"), viewer.post(f"{MACHINE}/vncproxy")
    with (
        client(viewer, offer["port"], offer["ticket"]) as line,
        vnc_client(viewer, direct["port"], direct["password"]) as received,
    ):
        heard(line, b"RFB")
        assert received.read(43).endswith(b"simulated guest")
        if withdrawn == "privilege":
            root.put("/access/acl", **grant, delete=1)
        else:
            root.put(f"/access/users/{user}", enable=0)
        assert line.closed_with() == NOT_ALLOWED
        assert received.read() == b""


def test_a_machine_that_is_off_has_no_console_and_one_that_ends_closes_it(cluster: Visit) -> None:
    alpha, beta = cluster["alpha"], cluster["beta"]
    asked = beta.post(f"{MACHINE}/vncproxy")
    with client(beta, asked["port"], asked["ticket"]) as line:
        heard(line, b"RFB")
        assert alpha.task_end(alpha.post(f"{MACHINE}/status/stop")) == "OK"
        assert line.closed_with() == ENDED
    with pytest.raises(Refused, match="VM 100 not running"):
        beta.post(f"{MACHINE}/vncproxy")
