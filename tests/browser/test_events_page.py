"""Datacenter → Events in a real Chromium: live at the newest edge, by keyboard, on a phone, with long names."""

from __future__ import annotations

import json
from pathlib import Path

import pytest
from playwright.sync_api import Page, expect

from tests.browser.conftest import Visitor
from tests.browser.site import Site, signed_in

pytestmark = [pytest.mark.browser, pytest.mark.slow]


def events_page(site: Site, visitor: Visitor, **options: object) -> Page:
    return signed_in(visitor(**options), f"{site.url}/datacenter/events")


def test_events_appear_live_and_can_be_filtered_and_exported(site: Site, visitor: Visitor) -> None:
    page = events_page(site, visitor)
    expect(page.get_by_text("No events", exact=True)).to_be_visible()
    site.do("form")
    site.do("tell_of_a_split")
    parts = page.get_by_role("region", name="Network partitions")
    expect(parts).to_contain_text("alpha, beta Quorate")
    expect(page.locator(".events-away")).to_contain_text("No events from gamma since")
    rows = page.locator(".table-events tbody tr")
    gone = rows.filter(has_text="gamma went offline.")
    expect(gone).to_contain_text("because its links 0 and 1 to alpha were down since")
    gone.locator("summary").focus()
    page.keyboard.press("Enter")
    site.do("record", node="alpha", code="quorum-gained", kind="quorum", sentence="There is quorum again.")
    expect(rows.first).to_contain_text("There is quorum again.")
    expect(gone.locator("summary")).to_be_focused()
    expect(gone.get_by_text("+0.12 s")).to_be_visible()

    page.get_by_label("Type").select_option("link")
    expect(rows).to_have_count(2)
    assert page.url.endswith("/datacenter/events?kind=link")
    page.get_by_role("button", name="Export").click()
    with page.expect_download() as download:
        page.get_by_role("link", name="JSON").click()
    whole = json.loads(Path(download.value.path()).read_text())
    assert {row["code"] for row in whole["events"]} == {"link-down"}
    page.get_by_label("Type").select_option("store")
    page.locator("#events-filter [name=node]").select_option("beta")
    expect(page.get_by_text("No matching events")).to_be_visible()


def test_a_phone_shows_cards_and_long_names_fit(site: Site, visitor: Visitor) -> None:
    site.do("form")
    site.do("tell_of_a_split")
    page = events_page(site, visitor, viewport={"width": 360, "height": 740})
    expect(page.locator(".table-events tbody tr").first).to_be_visible()
    widths = "[document.documentElement.scrollWidth, document.querySelector('#content').scrollWidth]"
    assert page.evaluate(widths) == [360, 360]
