"""The What-if page in a real Chromium: by mouse on the drawing, by keyboard on the switches, and from its address."""

from __future__ import annotations

import pytest
from playwright.sync_api import Page, expect

from tests.browser.conftest import Visitor
from tests.browser.site import Site, signed_in

pytestmark = [pytest.mark.browser, pytest.mark.slow]
PLACE = "/datacenter/what-if"


@pytest.fixture(autouse=True)
def cluster(site: Site) -> None:
    site.do("form", count=3)


def verdict(page: Page, word: str) -> None:
    expect(page.locator("#verdict strong")).to_contain_text(word)


def test_nodes_are_switched_by_mouse_and_keyboard_and_the_address_keeps_it(site: Site, visitor: Visitor) -> None:
    page = signed_in(visitor(), site.url + PLACE)
    verdict(page, "All nodes keep quorum.")
    page.locator("#supposed [data-suppose=gamma] .spot-name").click()
    verdict(page, "alpha and beta keep quorum.")
    expect(page).to_have_url(f"{site.url}{PLACE}?off=gamma")
    beta = page.locator("input[name=node-off][value=beta]")
    beta.focus()
    page.keyboard.press("Space")
    verdict(page, "The cluster would lose quorum")
    expect(page.locator("#supposed")).to_contain_text("back online")
    page.reload()
    verdict(page, "The cluster would lose quorum")
    expect(beta).to_be_checked()


def test_a_split_is_drawn_by_choosing_groups_from_the_keyboard(site: Site, visitor: Visitor) -> None:
    page = signed_in(visitor(), site.url + PLACE)
    page.get_by_label("Partition of alpha").focus()
    page.keyboard.press("ArrowDown")
    verdict(page, "beta and gamma keep quorum.")
    expect(page).to_have_url(f"{site.url}{PLACE}?split=alpha")
    expect(page.locator("#partitions tbody tr")).to_have_count(2)
    expect(page.locator("#supposed")).to_contain_text("Read-only")


def test_an_address_with_a_node_that_is_not_there_says_so(site: Site, visitor: Visitor) -> None:
    page = signed_in(visitor(), f"{site.url}{PLACE}?off=omega")
    expect(page.locator("#supposed [role=alert]")).to_contain_text("omega")
