"""A real Chromium and a site over a fake daemon, shared by the tests. Each visitor has a browser context of its own."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest
from playwright.sync_api import Browser, BrowserContext, ConsoleMessage, Page, Playwright, expect, sync_playwright

from demo.browser import WAIT_MS, chromium, started, visitor_context
from tests.browser.site import Site, served

Visitor = Callable[..., Page]
# Compositing and networking in the browser's own process save the cost of messages between processes.
FEWER_PROCESSES = ("--in-process-gpu", "--enable-features=NetworkServiceInProcess2,CDPScreenshotNewSurface")


@pytest.fixture(scope="package")
def playwright() -> Iterator[Playwright]:
    """Occupies the thread's event loop. It therefore cannot be started twice, and asynchronous tests need it to end."""
    with sync_playwright() as running:
        yield running


@pytest.fixture(scope="package")
def shared_browser(playwright: Playwright) -> Iterator[Browser]:
    with started(playwright, *FEWER_PROCESSES) as running:
        yield running


@pytest.fixture(scope="module")
def browser(request: pytest.FixtureRequest) -> Iterator[Browser]:
    """A module outside this package that imports the fixture gets a browser of its own."""
    if request.path.parent == Path(__file__).parent:
        yield request.getfixturevalue("shared_browser")
    else:
        with chromium(*FEWER_PROCESSES) as running:
            yield running


@pytest.fixture(autouse=True)
def patience() -> None:
    expect.set_options(timeout=WAIT_MS)


@pytest.fixture(scope="package")
def shared_site(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Site]:
    with served(tmp_path_factory.mktemp("site")) as running:
        yield running


@pytest.fixture
def site(shared_site: Site) -> Site:
    """The site with a new fake daemon of a stand-alone node. A test that stops the site uses `served` instead."""
    shared_site.do("reset")
    return shared_site


@pytest.fixture
def visitor(browser: Browser) -> Iterator[Visitor]:
    """`visitor(url)`: a page in a context of its own. What a page complains about (errors, refused by the content
    security policy) fails the test."""
    contexts: list[BrowserContext] = []
    complaints: list[str] = []

    def heard(message: ConsoleMessage) -> None:
        if message.type == "error" and not expected(message.text):
            complaints.append(message.text)

    def visit(url: str = "about:blank", **options: Any) -> Page:
        context = visitor_context(browser, **options)
        contexts.append(context)
        page = context.new_page()
        page.on("console", heard)
        page.on("pageerror", lambda error: complaints.append(str(error)))
        if url != page.url:
            page.goto(url)
        return page

    yield visit
    for context in contexts:
        context.close()
    assert complaints == [], "\n".join(complaints)


def expected(text: str) -> bool:
    """A node that was killed, or that changes its certificate, drops the socket and what was being asked of it; so
    does Chromium when the machine gets a network interface. Browser and htmx say so, htmx in three lines. A page that
    is left gives up what it was asking for, and one whose node has just joined is refused once before it goes on."""
    said_of_a_lost_node = (
        "WebSocket", "net::ERR_", "Failed to load resource", "htmx:wsError", "[object Event]", "htmx:sendError",
        "htmx:afterRequest, ", "htmx:sendAbort", "Response Status Error Code 401",
    )  # fmt: skip
    return text == "undefined" or any(word in text for word in said_of_a_lost_node)
