"""The site with a fake daemon behind it, as a process a browser can visit, and a script for what happens there."""

from __future__ import annotations

import contextlib
import json
import os
import signal
import socket
import subprocess
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any
from urllib.parse import urljoin, urlsplit

from playwright.sync_api import Page, expect

from tests import preloaded
from tests.datacenter.fake_daemon import PASSWORD
from tests.datacenter.served import write_certificate
from tests.places import own_port

ROOT = Path(__file__).resolve().parents[2]
ADDRESS = "127.0.0.1"
STOP_SECONDS_MAX = 15
LOAD_MS_MAX = 12_000
POLL_MS = 40  # for wait_for_function, whose default keeps the browser producing frames


class Site:
    """`site.do("set_online", name="gamma", online=False)` calls that method of the fake daemon."""

    def __init__(self, folder: Path) -> None:
        self.folder, self.port = folder, own_port()
        self._process: preloaded.Process | None = None
        write_certificate(folder)

    @property
    def url(self) -> str:
        return f"https://{ADDRESS}:{self.port}"

    def start(self) -> None:
        words = ["-m", "tests.datacenter.serve_pages", str(self.folder), str(self.port)]
        environ = {name: value for name, value in os.environ.items() if not name.startswith("QUIRE_")}
        ours, theirs = socket.socketpair()
        with ours, theirs, (self.folder / "stderr").open("a") as errors:
            self._process = preloaded.start(words, environ, [theirs.fileno(), theirs.fileno(), errors.fileno()])
            self._line = ours.makefile("rw")
        self._expect("ready")

    def stop(self) -> None:
        process, self._process = self._process, None
        if process is None:
            return
        process.send_signal(signal.SIGTERM)
        try:
            process.wait(STOP_SECONDS_MAX)
        except subprocess.TimeoutExpired:
            process.kill()
            process.wait()
        with contextlib.suppress(BrokenPipeError):
            self._line.close()

    def do(self, method: str, /, **arguments: Any) -> None:
        self._line.write(json.dumps([method, arguments]) + "\n")
        self._line.flush()
        self._expect("done")

    def _expect(self, word: str) -> None:
        assert self._line.readline().strip() == word, (self.folder / "stderr").read_text()


@contextlib.contextmanager
def served(folder: Path) -> Iterator[Site]:
    site = Site(folder)
    site.start()
    try:
        yield site
    finally:
        site.stop()


def sign_in(page: Page, password: str = PASSWORD) -> Page:
    page.get_by_label("Password").fill(password)
    page.get_by_role("button", name="Sign in", exact=True).click()
    return await_live(page)


def authenticate(page: Page, url: str, password: str = PASSWORD, user: str = "root@pam") -> Page:
    """Sign in without loading the form, which would cost as much as the page under test."""
    name, realm = user.split("@")
    form = {"username": name, "realm": realm, "password": password}
    response = page.request.post(urljoin(url, "/session/sign-in"), form=form, max_redirects=0)
    assert response.status in (302, 303), response.text()
    return page


def signed_in(page: Page, url: str, password: str = PASSWORD) -> Page:
    return go(authenticate(page, url, password), url)


def go(page: Page, url: str) -> Page:
    """A URL without a path opens the Cluster page, where most tests start."""
    page.goto(url if urlsplit(url).path else f"{url}/datacenter/cluster")
    return await_live(page)


def press_sequence(page: Page, keys: str) -> None:
    """Press keys with fixed timestamps. `keyboard.press` waits for the page, so a busy one would stretch the gaps."""
    session, first_s = page.context.new_cdp_session(page), time.time()
    for index, key in enumerate(keys):
        for kind in ("keyDown", "keyUp"):
            session.send("Input.dispatchKeyEvent", {"type": kind, "key": key, "timestamp": first_s + index / 1000})
    session.detach()


def go_again(page: Page) -> Page:
    page.reload()
    return await_live(page)


def await_live(page: Page) -> Page:
    """Until the page is told of changes, all its scripts listen, and its palette is there.

    When an interface appears on this machine, as in tests with namespaces, Chromium drops what it is loading
    (ERR_NETWORK_CHANGED); a page that lost a script so is loaded once more."""
    live = page.locator("html[data-socket=open][data-scripts=all]:has(#palette)")
    try:
        expect(live).to_be_attached(timeout=LOAD_MS_MAX)
    except AssertionError:
        page.reload()
        expect(live).to_be_attached()
    return page
