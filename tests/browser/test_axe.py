"""A walk through every page and dialog in a real Chromium, by keyboard and in German.

At three widths and in alternating themes: nothing is wider than the window or overflows its box, and the focus is
visible. Axe reports nothing, no English sentence is left, and a dialog takes, keeps and returns the
focus. The node is a real daemon over a simulated cluster with something in every list. `test_dialogs_by_keys.py`
opens and submits the dialogs in English.
"""

from __future__ import annotations

import time
from collections.abc import Iterator

import pytest
from playwright.sync_api import Browser

from demo.browser import visitor_context
from tests.browser import looked
from tests.browser.furnished import furnished_node
from tests.browser.services import Services
from tests.browser.site import await_live
from tests.browser.walk import Walk
from tests.datacenter.fake_daemon import PASSWORD

pytestmark = [pytest.mark.browser, pytest.mark.slow, pytest.mark.timeout(1800)]


@pytest.fixture(scope="module")
def node(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Services]:
    with furnished_node(tmp_path_factory.mktemp("walk")) as here:
        yield here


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
    assert len(walk.seen) > 45, sorted(walk.seen)
    context.close()
    assert walk.problems == [], "\n".join(walk.problems)
