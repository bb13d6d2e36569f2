"""The Guests page in Chromium, with 1,000 guests from the fake daemon."""

from __future__ import annotations

import re

import pytest
from playwright.sync_api import expect

from tests.browser.looked import AXE, BY_AXE
from tests.browser.site import go_again, signed_in

pytestmark = [pytest.mark.browser, pytest.mark.slow]

WIDE = {"width": 1440, "height": 900}
FULLY_VISIBLE = """() => {
  const { top, bottom } = document.getElementById("content").getBoundingClientRect();
  const boxes = [...document.querySelectorAll("[data-guest]")].map((row) => row.getBoundingClientRect());
  return boxes.filter((box) => box.top >= top && box.bottom <= bottom).length;
}"""


@pytest.fixture
def page(site, visitor):
    site.do("add_guests", count=1000)
    page = signed_in(visitor(viewport=WIDE), f"{site.url}/datacenter/machines")
    expect(page.locator("[data-guest]").first).to_contain_text("guest-1")
    return page


def row(page, vmid):
    return page.locator(f'[data-guest="{vmid}"]')


def test_a_desktop_shows_22_guests_and_a_phone_eight_and_all_are_reached_by_scrolling(page):
    assert page.evaluate(FULLY_VISIBLE) >= 22
    for name in ("CPU", "Memory", "IP address", "HA", "Last backup", "Tags"):
        expect(page.get_by_role("columnheader", name=name, exact=True)).to_be_visible()
    page.evaluate(AXE)
    assert page.evaluate(BY_AXE, "#content") == []
    page.set_viewport_size({"width": 360, "height": 740})
    expect(row(page, 100).locator("[data-column=cpu]")).to_be_hidden()
    assert page.evaluate(FULLY_VISIBLE) >= 8
    assert page.locator("#content").evaluate("content => content.scrollWidth <= content.clientWidth")
    page.locator("#content").evaluate("content => content.scrollTo(0, 1e6)")
    expect(row(page, 1099)).to_be_in_viewport()
    assert page.locator("[data-guest]").count() < 50


def test_search_filters_order_and_columns_survive_a_reload_and_the_back_button(page):
    page.get_by_role("searchbox", name="Search guests").fill("10.0.1.")
    page.get_by_role("button", name="Filter").click()
    page.get_by_role("combobox", name="Type").select_option("Container")
    page.get_by_role("button", name="Columns").click()
    page.get_by_role("checkbox", name="Uptime").check()
    page.keyboard.press("Escape")
    for _ in range(2):
        page.get_by_role("button", name="ID", exact=True).click()
    expect(page).to_have_url(re.compile(r"\?q=10\.0\.1\.&type=lxc&columns=name,.*uptime.*&sort=-id$"))

    def is_as_chosen():
        expect(page.locator("[data-count]")).to_have_text("50 of 1000")
        expect(page.locator("[data-guest]").first).to_have_attribute("data-guest", "299")
        expect(page.get_by_role("columnheader", name="Uptime")).to_be_visible()

    go_again(page)
    is_as_chosen()
    row(page, 299).get_by_role("button").focus()
    page.get_by_role("navigation", name="Datacenter", exact=True).get_by_role(
        "link", name="Cluster", exact=True
    ).click()
    expect(page.locator("guest-table")).to_have_count(0)
    page.go_back()
    is_as_chosen()
    page.get_by_role("button", name="Remove filter Type: Container").click()
    expect(page.locator("[data-count]")).to_have_text("100 of 1000")


def test_live_updates_keep_the_selection_the_focus_and_an_open_menu(site, page):
    page.goto(f"{page.url}?status=running")
    row(page, 101).get_by_role("checkbox").click()
    row(page, 103).get_by_role("checkbox").click(modifiers=["Shift"])
    bar = page.get_by_role("group", name="Bulk actions")
    expect(bar).to_contain_text("3 selected")
    expect(bar.get_by_role("button", name="Start")).to_be_disabled()
    site.do("measure_guests", cores=0.5, stopped=[100, 103])
    expect(row(page, 100)).to_have_count(0)
    expect(row(page, 101).locator("[data-column=cpu]")).to_have_text("25 %")
    expect(row(page, 103)).to_contain_text("Stopped")
    expect(row(page, 103).get_by_role("checkbox")).to_be_focused()
    expect(bar.get_by_role("button", name="Start")).to_be_enabled()

    row(page, 102).get_by_role("button").click()
    menu = page.locator("#context-menu")
    expect(menu.get_by_role("link", name="Console")).to_be_focused()
    site.do("measure_guests", cores=1.0, stopped=[])
    expect(row(page, 100).locator("[data-column=cpu]")).to_have_text("50 %")
    expect(menu.get_by_role("link", name="Console")).to_be_focused()
    page.keyboard.press("Escape")
    expect(row(page, 102).get_by_role("button")).to_be_focused()

    bar.get_by_role("button", name="Shut down").click()
    expect(page.get_by_role("dialog").get_by_role("listitem")).to_have_text(
        ["101 guest-2", "102 guest-3", "103 guest-4"]
    )
