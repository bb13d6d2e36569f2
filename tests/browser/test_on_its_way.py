"""What changes while a page or a window is on its way to the browser is on it once it is there."""

from __future__ import annotations

import pytest
from playwright.sync_api import Page, expect

from tests.browser.conftest import Visitor
from tests.browser.on_its_way import OnItsWay
from tests.browser.site import Site, go, press_sequence, signed_in

pytestmark = [pytest.mark.browser, pytest.mark.slow]


@pytest.fixture
def page(site: Site, visitor: Visitor) -> Page:
    return signed_in(visitor(), site.url)


def test_a_page_that_was_on_its_way_when_a_node_went(site: Site, page: Page) -> None:
    site.do("form", count=3)
    page.locator("#tree-node-beta").click()
    expect(page.get_by_role("heading", level=1)).to_contain_text("beta")
    cluster = OnItsWay(page, "**/datacenter/summary")
    press_sequence(page, "gs")
    cluster.await_made()
    site.do("set_online", name="gamma", online=False)
    expect(page.locator("#tree-state-gamma")).to_have_text("offline")
    cluster.let_go()
    expect(page.locator("#map-node-gamma")).to_have_attribute("data-state", "offline")


def test_a_window_that_was_on_its_way_when_its_task_ended(site: Site, page: Page) -> None:
    page.get_by_role("button", name="Create Cluster").click()
    page.get_by_label("Cluster name").fill("office")
    window = OnItsWay(page, "**/datacenter/cluster/create")
    page.get_by_role("dialog").get_by_role("button", name="Create", exact=True).click()
    window.await_made()
    site.do("go_on", steps=5)
    expect(page.locator("#drawer")).not_to_contain_text("Running")
    expect(page.locator("#cluster-information")).to_contain_text("office")
    window.let_go()
    expect(page.get_by_role("dialog").locator(".task-step")).to_have_text("Done")


def test_the_latest_events_that_were_on_their_way_when_another_came(site: Site, page: Page) -> None:
    site.do("form", count=3)
    events = OnItsWay(page, "**/datacenter/summary/events")
    go(page, f"{site.url}/datacenter/summary")
    events.await_made()
    page.evaluate("addEventListener('htmx:confirm', ({target}) => window.asks ||= target.matches('[id$=-arrived]'))")
    site.do("record", node="alpha", code="quorum-gained", kind="quorum", sentence="There is quorum again.")
    page.wait_for_function("() => window.asks")
    events.let_go()
    events.await_made()
    events.let_go()
    expect(page.locator("#summary-events")).to_contain_text("There is quorum again.")
