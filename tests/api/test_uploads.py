"""Files of any size come in over the wire, once it is known that they may."""

from __future__ import annotations

import socket
from collections.abc import Iterator
from pathlib import Path
from urllib.parse import quote

import pytest
from requests import Request

from tests.api.fake_node import CSRF, ROOT, TICKETS, UPID
from tests.datacenter.served import Served, all_of, serving
from tests.places import own_port
from tests.waiting import wait_until

PATH = "/api2/json/nodes/alpha/storage/{}/upload"
SIGNED_IN = {"Cookie": "PVEAuthCookie=" + quote(next(iter(TICKETS)), safe=""), "CSRFPreventionToken": CSRF[ROOT]}
DISC = b"disc" * 1_000_000  # more than any other request may bring


@pytest.fixture(scope="module")
def server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Served]:
    with serving(tmp_path_factory.mktemp("uploads"), own_port()) as served:
        yield served


def form(content: bytes = DISC) -> tuple[bytes, dict[str, str]]:
    sent = Request("POST", "http://a", data={"content": "iso"}, files={"filename": ("a.iso", content)}).prepare()
    assert isinstance(sent.body, bytes)
    return sent.body, {"Content-Type": sent.headers["Content-Type"]}


def waiting(server: Served) -> list[Path]:
    folder = server.folder / "uploads"
    return list(folder.iterdir()) if folder.exists() else []


def begun(server: Served, headers: dict[str, str], length: int) -> socket.socket:
    """A request whose client waits to hear whether its file may come."""
    line = server.line()
    given = {"Host": "a", "Content-Length": str(length), "Expect": "100-continue", **headers}
    head = "".join(f"{name}: {value}\r\n" for name, value in given.items())
    line.sendall(f"POST {PATH.format('local')} HTTP/1.1\r\n{head}\r\n".encode())
    return line


def test_a_file_of_any_size_arrives_whole(server: Served) -> None:
    body, headers = form()
    response, answer = server.request("POST", PATH.format("local"), body, {**SIGNED_IN, **headers})
    assert (response.status, answer) == (200, b'{"data":"%s"}' % UPID.encode())
    assert (server.folder / "taken/a.iso").read_bytes() == DISC
    assert waiting(server) == []


def test_a_stranger_is_refused_before_the_file_comes(server: Served) -> None:
    with begun(server, {}, len(DISC)) as line:
        assert all_of(line).startswith(b"HTTP/1.1 401 No ticket\r\n")
    assert waiting(server) == []


def test_who_waits_for_a_word_is_told_to_go_on(server: Served) -> None:
    body, headers = form(b"small")
    with begun(server, {**SIGNED_IN, **headers, "Connection": "close"}, len(body)) as line:
        assert line.recv(1000) == b"HTTP/1.1 100 Continue\r\n\r\n"
        line.sendall(body)
        assert all_of(line).startswith(b"HTTP/1.1 200 OK\r\n")


def test_who_sends_all_the_same_hears_why_it_was_not_taken(server: Served) -> None:
    body, headers = form(DISC * 3)
    response, answer = server.request("POST", PATH.format("nowhere"), body, {**SIGNED_IN, **headers})
    assert (response.status, response.reason) == (500, "storage 'nowhere' does not exist")
    assert b"'nowhere' does not exist" in answer


def test_what_comes_only_in_part_is_not_kept(server: Served) -> None:
    body, headers = form()
    with begun(server, {**SIGNED_IN, **headers}, len(body)) as line:
        line.recv(1000)
        line.sendall(body[: len(body) // 2])
        assert len(waiting(server)) == 1
    wait_until(lambda: waiting(server) == [])


def test_a_body_without_a_file_is_said_so(server: Served) -> None:
    response, answer = server.request("POST", PATH.format("local"), b"content=iso", SIGNED_IN)
    assert (response.status, b"a form with a file" in answer) == (400, True)
    assert waiting(server) == []
