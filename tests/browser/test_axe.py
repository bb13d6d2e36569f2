"""A walk through every page and dialog in a real Chromium, by keyboard and in German. CI visits every fourth page.

At three widths and in alternating themes: nothing is wider than the window or overflows its box, and the focus is
visible. Axe reports nothing, no English sentence is left, and a dialog takes, keeps and returns the
focus. The node is a real daemon over a simulated cluster with something in every list. `test_dialogs_by_keys.py`
opens and submits the dialogs in English.
"""

from __future__ import annotations

import time
from collections.abc import Iterator

import pytest
from playwright.sync_api import Browser, expect

from demo.browser import visitor_context
from tests.browser import looked
from tests.browser.conftest import Visitor
from tests.browser.furnished import furnished_node
from tests.browser.services import Services
from tests.browser.site import authenticate, await_live, go
from tests.browser.walk import Walk
from tests.cheap import EXHAUSTIVE
from tests.datacenter.fake_daemon import PASSWORD

pytestmark = [pytest.mark.browser, pytest.mark.slow, pytest.mark.timeout(1800)]


@pytest.fixture(scope="module")
def node(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Services]:
    with furnished_node(tmp_path_factory.mktemp("walk")) as here:
        yield here


def test_console_migration_and_snapshot_take_two_clicks_or_the_palette(node: Services, visitor: Visitor) -> None:
    """Here because it needs this module's real node. The tree and the palette are the same on every page."""
    page = authenticate(visitor(), node.url)

    def by_mouse(action: str) -> None:
        page.locator('#tree [data-vmid="100"]').click(button="right")
        page.locator("#context-menu .menu-item", has_text=action).click()

    def by_palette(action: str) -> None:
        page.keyboard.press("Control+k")
        page.locator("#palette input").fill(f"web {action}")
        page.keyboard.press("Enter")

    for choose in (by_mouse, by_palette):
        go(page, f"{node.url}/datacenter/options")  # a console would receive the keys
        for action in ("Migrate", "Snapshot"):
            choose(action)
            form = page.locator("#dialog-slot dialog[open] form")
            expect(form).to_have_attribute("action", f"/machines/100/life/{action.lower()}")
            page.keyboard.press("Escape")
            expect(form).to_have_count(0)
        choose("Console")
        expect(page).to_have_url(f"{node.url}/machines/100/console")
        page.locator("#tree-node-alpha").click()
        expect(page).to_have_url(f"{node.url}/nodes/alpha")


def test_every_page_and_dialog_is_accessible_and_fits(node: Services, browser: Browser) -> None:
    context = visitor_context(browser, locale="en-GB")
    page = context.new_page()
    page.goto(f"{node.url}/datacenter/cluster")
    page.evaluate(looked.AXE)
    walk = Walk(page)
    walk.look("sign-in", 0, "html")
    page.locator("[type=password]").fill(PASSWORD)
    page.keyboard.press("Enter")
    await_live(page)
    walk.speak("de")
    began = time.monotonic()
    for path in walk.pages(node.url):
        walk.dialogs(path)
        print(f"{time.monotonic() - began:5.1f} s {path}")
        began = time.monotonic()
    assert len(walk.seen) > (45 if EXHAUSTIVE else 10), sorted(walk.seen)
    context.close()
    assert walk.problems == [], "\n".join(walk.problems)
