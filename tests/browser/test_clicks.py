"""A live update, whether pushed or fetched, never swallows a click or a key press."""

from __future__ import annotations

import contextlib
import time
from collections.abc import Iterator

import pytest
from playwright.sync_api import Page, Route, expect

from tests.browser.conftest import Visitor
from tests.browser.on_its_way import OnItsWay
from tests.browser.site import Site, go, signed_in

pytestmark = [pytest.mark.browser, pytest.mark.slow]


@pytest.fixture
def page(site: Site, visitor: Visitor) -> Page:
    site.do("form", count=3)
    return signed_in(visitor(), site.url)


@contextlib.contextmanager
def short_press(page: Page) -> Iterator[None]:
    """Stop the page's clock, so that the press is a short one however busy the machine is."""
    page.clock.pause_at(time.time() + 10)
    yield
    page.clock.resume()


def push_fourth_node(page: Page, site: Site) -> None:
    """Return once the page has received the push, whether or not it shows it yet."""
    page.evaluate("""() => void (window.received = new Promise((done) => document.addEventListener(
      'htmx:wsBeforeMessage', ({ detail }) => detail.message.includes('/nodes/delta') && done(), true)))""")
    site.do("form", count=4)
    page.evaluate("() => window.received")


def test_a_push_during_a_click_on_a_link(page: Page, site: Site) -> None:
    page.locator('#tree a[href="/nodes/alpha"]').hover()
    with short_press(page):
        page.mouse.down()
        push_fourth_node(page, site)
        page.mouse.up()
    expect(page).to_have_url(f"{site.url}/nodes/alpha")
    expect(page.locator('#tree a[href="/nodes/delta"]')).to_be_visible()


def test_a_push_while_space_is_pressed_on_a_button(page: Page, site: Site) -> None:
    page.get_by_role("button", name="Join Information").focus()
    with short_press(page):
        page.keyboard.down("Space")
        push_fourth_node(page, site)
        page.keyboard.up("Space")
    expect(page.get_by_role("dialog")).to_be_visible()
    expect(page.locator('#tree a[href="/nodes/delta"]')).to_be_attached()


def test_a_push_during_a_click_that_follows_another_at_once(page: Page, site: Site) -> None:
    with short_press(page):
        page.get_by_role("button", name="Server", exact=True).click()
        page.locator('#tree a[href="/nodes/alpha"]').hover()
        page.mouse.down()
        page.clock.run_for(10)
        push_fourth_node(page, site)
        page.mouse.up()
    expect(page).to_have_url(f"{site.url}/nodes/alpha")


def test_a_list_that_is_fetched_during_a_click_on_it(page: Page, site: Site) -> None:
    events = OnItsWay(page, "**/datacenter/summary/events")
    go(page, f"{site.url}/datacenter/summary")
    events.await_made()
    panel = page.locator("#summary-events")
    panel.evaluate(
        "(old) => void (window.received = new Promise((done) => old.addEventListener('htmx:xhr:loadend', done)))"
    )
    panel.get_by_role("link", name="All").hover()
    with short_press(page):
        page.mouse.down()
        events.let_go()
        page.evaluate("() => window.received")
        page.mouse.up()
    expect(page).to_have_url(f"{site.url}/datacenter/events")


def test_a_press_that_does_not_end_holds_no_update_back(page: Page, site: Site) -> None:
    events = OnItsWay(page, "**/datacenter/summary/events")
    site.do("record", node="alpha", code="quorum-gained", kind="quorum", sentence="There is quorum again.")
    go(page, f"{site.url}/datacenter/summary")
    events.await_made()
    page.locator('#tree a[href="/nodes/alpha"]').hover()
    page.mouse.down()
    events.let_go()
    site.do("form", count=4)
    expect(page.locator('#tree a[href="/nodes/delta"]')).to_be_visible()
    expect(page.locator("#summary-events")).to_contain_text("There is quorum again.")


def test_a_page_has_its_address_though_its_link_was_put_anew_while_it_came(page: Page, site: Site) -> None:
    asked: list[Route] = []
    page.route("**/nodes/alpha", lambda route: asked.append(route))
    page.locator('#tree a[href="/nodes/alpha"]').click()
    site.do("form", count=4)
    expect(page.locator('#tree a[href="/nodes/delta"]')).to_be_visible()
    page.unroute("**/nodes/alpha")  # what it kept back goes on
    expect(page).to_have_url(f"{site.url}/nodes/alpha")
    assert len(asked) == 1


def test_a_dialog_that_has_closed_does_not_take_the_focus_from_the_next_control(page: Page) -> None:
    """The browser reports the close a frame later, and Enter would then open the dialog again."""
    page.get_by_role("button", name="Join Information").click()
    expect(page.get_by_role("dialog")).to_be_visible()
    link = page.locator('#tree a[href="/nodes/alpha"]')
    link.evaluate("(link) => { document.querySelector('dialog[open]').close(); link.focus(); }")
    expect(page.locator("#dialog-slot dialog")).to_have_count(0)
    expect(link).to_be_focused()
