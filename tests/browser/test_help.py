"""Help opens the manual that script/setup has built. `visitor` fails a test on any violation of the security policy."""

from __future__ import annotations

import pytest
from playwright.sync_api import Locator, Page, expect

from tests.browser import looked
from tests.browser.conftest import Visitor
from tests.browser.site import Site, signed_in

pytestmark = [pytest.mark.browser, pytest.mark.slow]


def expect_help(place: Locator, heading: str) -> None:
    with place.page.context.expect_page() as opened:
        place.get_by_role("link", name="Help").click()
    expect(opened.value.get_by_role("heading", name=heading, exact=True)).to_be_in_viewport()
    opened.value.close()


@pytest.fixture
def page(site: Site, visitor: Visitor) -> Page:
    return signed_in(visitor(), site.url)


def test_help_follows_the_navigation(page: Page) -> None:
    header = page.locator(".header")
    expect_help(header, "Cluster and nodes")
    page.locator("#sections").get_by_role("link", name="API", exact=True).click()
    page.wait_for_url("**/datacenter/api")
    expect_help(header, "REST API")
    page.go_back()
    expect(page.get_by_role("button", name="Join Cluster")).to_be_visible()
    expect_help(header, "Cluster and nodes")


def test_a_dialog_links_to_its_section_and_keeps_its_input(page: Page) -> None:
    page.get_by_role("button", name="Join Cluster").first.click()
    dialog = page.locator("dialog[open]")
    information = dialog.locator("textarea")
    expect(information).to_be_focused()
    information.fill("pasted")
    expect_help(dialog, "Join a node with the root password")
    expect(information).to_have_value("pasted")


def test_the_link_does_not_take_the_focus_of_a_dialog_without_fields(page: Page) -> None:
    dialog = page.locator("#keys")
    for _ in range(2):  # this dialog stays in the page when it is closed
        page.keyboard.press("?")
        expect(dialog.get_by_role("button", name="Close")).to_be_focused()
        expect_help(dialog, "Keyboard shortcuts")
        page.keyboard.press("Escape")
        expect(dialog.locator(".help-link")).to_have_count(0)


def test_the_manual_can_be_searched_and_read_on_a_phone(site: Site, page: Page) -> None:
    page.set_viewport_size({"width": 360, "height": 740})
    page.goto(f"{site.url}/manual")
    page.get_by_role("searchbox").fill("harden: --")
    page.keyboard.press("Enter")
    page.get_by_role("main").get_by_role("link", name="Harden a cluster").click()
    page.wait_for_url("**/tasks/hardening.html#*")
    assert page.evaluate("document.documentElement.scrollWidth") <= 360
    page.evaluate(looked.AXE)
    assert page.evaluate(looked.BY_AXE, "html") == []
