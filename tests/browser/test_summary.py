"""The Summary in a real Chromium: what fits on one screen, the map of guests, the charts and the checklist."""

from __future__ import annotations

import pytest
from playwright.sync_api import Page, expect

from tests.browser.conftest import Visitor
from tests.browser.site import Site, go_again, signed_in

pytestmark = [pytest.mark.browser, pytest.mark.slow]


@pytest.fixture
def page(site: Site, visitor: Visitor) -> Page:
    site.do("form", count=3)
    site.do("run_guests", count=12, storage_percent=90)
    return signed_in(visitor(viewport={"width": 1440, "height": 900}), f"{site.url}/")


def test_one_screen_shows_health_guests_capacity_backups_and_problems(site: Site, page: Page) -> None:
    site.do("set_online", name="gamma", online=False)
    expected = [
        ("#cluster-health", "gamma is offline"),
        (".stat", "8 of 12 running"),
        (".stat", "CPU"),
        (".stat", "Memory"),
        (".stat", "90.0 GiB of 100 GiB"),
        (".stat", "12 verified"),
        ("#summary-attention li", "gamma is offline."),
        ("#summary-attention li", "Storage shared is 90 % full."),
        (".map-rows > li", "gamma"),
    ]
    for selector, text in expected:
        expect(page.locator(selector, has_text=text)).to_be_in_viewport(ratio=1)


def test_the_map_follows_the_load_and_keeps_the_focus(site: Site, page: Page) -> None:
    page.locator("#map-guest-100").focus()
    page.keyboard.press("ArrowRight")
    expect(page.locator("#map-guest-103")).to_have_attribute("data-load", "0")
    site.do("run_guests", count=12, cpu_percent=90)
    expect(page.locator("#map-guest-103")).to_have_attribute("data-load", "3")
    expect(page.locator("#map-guest-103")).to_be_focused()
    page.keyboard.press("Enter")
    expect(page.locator("#context-menu").get_by_role("button", name="Migrate")).to_be_visible()


def test_dragging_a_guest_requests_the_migration_dialog_for_that_target(page: Page) -> None:
    with page.expect_request("**/machines/100/life/migrate?*") as request:
        page.locator("#map-guest-100").drag_to(page.locator("#map-node-gamma"))
    assert "target=gamma" in request.value.url


def test_a_failure_preview_stays_live_until_it_is_switched_off(site: Site, page: Page) -> None:
    switch = page.get_by_role("button", name="Simulate failure of beta")
    switch.click()
    expect(page.locator("#map-verdict")).to_contain_text("4 guests stay down. alpha and gamma keep quorum.")
    site.do("run_guests", count=15)
    expect(page.locator("#map-node-beta [data-outcome=down]")).to_have_count(5)
    expect(switch).to_be_focused()
    switch.click()
    expect(page.locator("#map-verdict")).to_have_count(0)


def test_a_new_node_has_charts_at_once_and_a_checklist_until_it_is_dismissed(site: Site, visitor: Visitor) -> None:
    page = signed_in(visitor(), f"{site.url}/")
    expect(page.get_by_role("button", name="5 min")).to_have_attribute("aria-pressed", "true")
    expect(page.locator("[data-field=cpu]")).to_contain_text("%")
    site.do("form", count=3)
    expect(page.get_by_role("link", name="Create or join a cluster (done)")).to_be_visible()
    page.get_by_role("button", name="Dismiss").click()
    expect(page.locator("#setup-checklist")).to_be_hidden()
    expect(go_again(page).locator("#setup-checklist")).to_be_hidden()
