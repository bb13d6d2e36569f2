"""The configurations of docs/tasks/reverse-proxies.md, each tried with its own program and a browser before it; and
what the page says when a header is missing. About 30 s."""

from __future__ import annotations

import contextlib
import http.client
import os
import re
import socket
import subprocess
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

import pytest
from playwright.sync_api import Page, expect

from demo import pages
from demo.visitor import Visited, eventually
from tests.browser.actions import sign_out
from tests.browser.conftest import Visitor, browser, visitor
from tests.cheap import EXHAUSTIVE
from tests.datacenter.served import trusting, write_certificate
from tests.packages.publisher import publishing, upload
from tests.places import own_port
from tests.scenarios.conftest import demo_of
from tests.scenarios.steps import root_of

__all__ = ["browser", "visitor"]
pytestmark = [pytest.mark.browser, pytest.mark.slow, pytest.mark.timeout(300)]

DOCUMENT = Path(__file__).resolve().parents[2] / "docs/tasks/reverse-proxies.md"
STARTS_S = 60.0


@pytest.fixture(scope="module")
def node() -> Iterator[Visited]:
    with demo_of("loopback", 1, hypervisor="simulated") as visit:
        yield visit.first


@contextlib.contextmanager
def proxy(program: str, node: Visited, folder: Path, without: str = "") -> Iterator[str]:
    """The document's configuration in front of `node`, but for lines with `without`; where its pages are."""
    found = re.search(rf"```{program}\n(.*?)```", DOCUMENT.read_text(), re.DOTALL)
    assert found is not None
    port, upstream = own_port(), node.url.removeprefix("https://")
    write_certificate(folder)
    (folder / "both.pem").write_bytes((folder / "cert.pem").read_bytes() + (folder / "key.pem").read_bytes())
    text = "\n".join(line for line in found[1].splitlines() if not without or without not in line) + "\n"
    for there, here in (
        ("/etc/ssl/pve.example.both.pem", f"{folder}/both.pem"), ("/etc/ssl/pve.example.pem", f"{folder}/cert.pem"),
        ("/etc/ssl/pve.example.key", f"{folder}/key.pem"), ("10.0.0.1:8006", upstream), ("10.0.0.2:8006", upstream),
        ("listen 443", f"listen 127.0.0.1:{port}"), ("bind :443", f"bind 127.0.0.1:{port}"),
        ("pve.example {", f"https://localhost:{port} {{"),
    ):  # fmt: skip
        text = text.replace(there, here)
    process = subprocess.Popen(
        _command(program, text, folder), stdout=(folder / "log").open("w"), stderr=subprocess.STDOUT
    )
    try:
        eventually(f"{program} listens", lambda: _listens(process, port, folder), STARTS_S)
        yield f"https://localhost:{port}"
    finally:
        process.terminate()
        process.wait(STARTS_S)


def _command(program: str, text: str, folder: Path) -> list[str]:
    """With what surrounds the configuration on a host: nothing of this machine's own is read."""
    nginx = f"daemon off; pid {folder}/pid; user root;\nevents {{}}\nhttp {{ access_log off; {_temporary(folder)}\n"
    around = {
        "nginx": nginx,
        "caddy": "{\n admin off\n auto_https disable_redirects\n storage file_system " + str(folder) + "\n}\n",
        "haproxy": "",
    }[program]
    (folder / "conf").write_text(around + text + ("}\n" if program == "nginx" else ""))
    return {
        "nginx": ["nginx", "-e", "stderr", "-p", str(folder), "-c", str(folder / "conf")],
        "caddy": ["caddy", "run", "--adapter", "caddyfile", "--config", str(folder / "conf")],
        "haproxy": ["haproxy", "-db", "-f", str(folder / "conf")],
    }[program]


def _temporary(folder: Path) -> str:
    return " ".join(
        f"{kind}_temp_path {folder}/{kind};" for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi")
    )


def _listens(process: subprocess.Popen[bytes], port: int, folder: Path) -> bool:
    assert process.poll() is None, (folder / "log").read_text()
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


@pytest.mark.parametrize("program", ["nginx", "caddy", "haproxy"] if EXHAUSTIVE else ["nginx"])
def test_pages_live_and_take_changes_behind_a_proxy(
    program: str, node: Visited, tmp_path: Path, visitor: Visitor
) -> None:
    with proxy(program, node, tmp_path) as url:
        page = visitor(url)
        pages.sign_in(page, url, node.user, node.password)  # and its socket is open
        sign_out(page)
        expect(page.get_by_label("Password")).to_be_visible()


@pytest.mark.parametrize("program", ["nginx", "caddy", "haproxy"])
def test_who_asks_through_a_proxy_on_the_node_reads_no_metrics_without_a_token(
    program: str, node: Visited, tmp_path: Path
) -> None:
    own = node.url.removeprefix("https://")
    assert b"quire_store_writable 1.0" in metrics(own, own)
    with proxy(program, node, tmp_path) as url:
        at = url.removeprefix("https://")
        assert b"takes an API token" in metrics(at, at)
        assert b"quire_" not in metrics(at, own)


@pytest.mark.parametrize("program", ["nginx", "caddy", "haproxy"])
def test_a_release_is_uploaded_through_a_proxy(program: str, node: Visited, tmp_path: Path) -> None:
    with publishing() as publisher, proxy(program, node, tmp_path) as url:
        archive = publisher.release(files={"data": os.urandom(3 << 20).hex()})
        publisher.install_keyring(root_of(node))
        assert upload(replace(node, url=url, headers={}).sign_in(), archive.read_bytes()) == "OK"


def metrics(at: str, asked: str) -> bytes:
    """What is read at `at` by who says that he asks for the host `asked`."""
    connection = http.client.HTTPSConnection(at, context=trusting(), timeout=STARTS_S)
    with contextlib.closing(connection):
        connection.request("GET", "/metrics", headers={"Host": asked})
        return connection.getresponse().read()


@pytest.mark.parametrize(
    ("without", "says"), [("header Host", "the original Host header"), ("header Upgrade", "Upgrade and")]
)
def test_a_page_names_the_header_that_a_proxy_keeps_back(
    without: str, says: str, node: Visited, tmp_path: Path, visitor: Visitor
) -> None:
    with proxy("nginx", node, tmp_path, without) as url:
        page = visitor(url)
        signed_in(page, node)
        expect(page.locator("#socket-bar")).to_contain_text(says)


def signed_in(page: Page, node: Visited) -> None:
    page.get_by_label("Password").fill(node.password)
    page.get_by_role("button", name="Sign in", exact=True).click()
    expect(pages.heading(page, "Summary")).to_be_visible()
