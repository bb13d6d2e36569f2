"""A real HTTP server and a real mail server that receive notifications."""

import contextlib
import http.server
import threading
from collections.abc import Iterator
from typing import Any

import pytest
from aiosmtpd.controller import Controller

from cluster.formats.sections import Section
from cluster.model import TaskState
from tests.places import own_port


class Target:
    def __init__(self, address: str = "127.0.0.1") -> None:
        self.asked: list[tuple[str, dict[str, str], bytes]] = []
        self.methods: list[str] = []
        self.status, self.location, self.body = 200, "", b"heard\x1b[31m"
        outer = self

        class Handler(http.server.BaseHTTPRequestHandler):
            def do_POST(self) -> None:
                body = self.rfile.read(int(self.headers["Content-Length"]))
                outer.methods.append(self.command)
                outer.asked.append((self.path, dict(self.headers), body))
                self.send_response(outer.status, self.path)
                if outer.location:
                    self.send_header("Location", outer.location)
                self.end_headers()
                self.wfile.write(outer.body)

            do_GET = do_PUT = do_POST  # noqa: N815 - http.server's name

            def log_message(self, *_arguments: Any) -> None:
                pass

        self.server = http.server.ThreadingHTTPServer((address, 0), Handler)
        self.url = f"http://{address}:{self.server.server_port}"


@pytest.fixture
def target() -> Iterator[Target]:
    made = Target()
    thread = threading.Thread(target=made.server.serve_forever, args=(0.02,), daemon=True)
    thread.start()
    yield made
    made.server.shutdown()
    made.server.server_close()


def section(kind: str, **given: str) -> Section:
    return Section(kind, "ops", {"local": "1", **given})


class Mailbox:
    """A mail server that takes what it is sent, but for whom it does not know."""

    def __init__(self) -> None:
        self.mails: list[Any] = []
        self.answer = "250 OK"
        self.unknown: dict[str, str] = {}
        self.port = ""

    async def handle_RCPT(self, _server: Any, _session: Any, envelope: Any, address: str, _options: Any) -> str:
        if address in self.unknown:
            return self.unknown[address]
        envelope.rcpt_tos.append(address)
        return "250 OK"

    async def handle_DATA(self, _server: Any, _session: Any, envelope: Any) -> str:
        self.mails.append(envelope)
        return self.answer


@contextlib.contextmanager
def mail_server() -> Iterator[Mailbox]:
    made = Mailbox()
    controller = Controller(made, hostname="127.0.0.1", port=own_port())
    controller.start()
    made.port = str(controller.port)
    try:
        yield made
    finally:
        controller.stop()


def mail_to(mailbox: Mailbox, to: str) -> Section:
    given = {"server": "127.0.0.1", "port": mailbox.port, "mode": "insecure", "from": "quire@b.example", "to": to}
    return section("smtp", **given)


FAILED = TaskState("UPID:x", "alpha", 1, 1, 1, "clusterjoin", "", "root@pam", 2, "it broke")
