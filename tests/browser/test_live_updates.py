"""Under a stream of live updates, focus, open menus, selections and clicks all survive."""

from __future__ import annotations

import itertools
import re
from collections.abc import Callable

import pytest
from playwright.sync_api import Page, expect

from tests.browser.conftest import Visitor
from tests.browser.on_its_way import OnItsWay
from tests.browser.site import Site, signed_in

pytestmark = [pytest.mark.browser, pytest.mark.slow]

Updates = Callable[[], None]


@pytest.fixture
def page(site: Site, visitor: Visitor) -> Page:
    site.do("form", count=3)
    site.do("run_guests", count=6)
    return signed_in(visitor(), f"{site.url}/datacenter/cluster")


@pytest.fixture
def updates(site: Site, page: Page) -> Updates:
    """Each call changes metrics, a node's state, the list of nodes, the guests and the tasks, and waits to see it."""
    turns = itertools.count(1)

    def apply() -> None:
        turn = next(turns)
        site.do("form", count=3 + turn % 2)
        site.do("run_guests", count=6 + turn)
        site.do("sample", turn=turn)
        site.do("set_online", name="gamma", online=turn % 2 == 0)
        site.do("hear_of_task", upid=f"UPID:beta:{turn:08X}:00000009:68A1B6C3:qmstart:{900 + turn}:root@pam:")
        expect(page.locator("#tree [data-vmid]")).to_have_count(6 + turn)
        expect(page.locator("#tree-state-gamma")).to_have_text("offline" if turn % 2 else "online")
        expect(page.locator("#task-list")).to_contain_text(f"Start VM {900 + turn}")

    return apply


def test_the_focus_stays_on_the_same_element(page: Page, updates: Updates) -> None:
    for selector in ('#tree [data-vmid="102"]', '#cluster-nodes a[href="/nodes/beta"]'):
        element = page.locator(selector).element_handle()
        element.focus()
        element.evaluate("(element) => element.addEventListener('blur', () => { element.wasBlurred = true; })")
        updates()
        updates()
        assert element.evaluate("(element) => element === document.activeElement && !element.wasBlurred"), selector

    migrating = page.locator('#tree [data-vmid="103"]')
    migrating.focus()
    for node in ("delta", "alpha"):
        updates()
        expect(migrating).to_have_attribute("data-on", node)
        expect(migrating).to_be_focused()


def test_menus_stay_open_and_keep_their_focused_item(page: Page, updates: Updates) -> None:
    guest = page.locator('#tree [data-vmid="103"]')
    openers = {
        "context menu": lambda: guest.click(button="right"),
        "row menu": page.locator("#cluster-nodes :is([popovertarget], [data-menu-url])").nth(1).click,
        "dropdown": page.locator(".page-head [popovertarget]").click,
    }
    menu = page.locator(".menu-popover:popover-open")
    for name, open_menu in openers.items():
        open_menu()
        expect(menu.locator(":focus")).to_have_count(1)
        page.keyboard.press("ArrowDown")
        item, place = menu.locator(":focus").inner_text(), menu.bounding_box()
        updates()
        updates()
        expect(menu.locator(":focus")).to_have_text(item)
        assert menu.bounding_box() == place, name
        page.keyboard.press("Escape")
        expect(menu).to_have_count(0)


def test_selected_text_stays_selected(page: Page, updates: Updates) -> None:
    row = page.locator("#cluster-nodes tr", has_text="beta")
    row.get_by_text("10.0.0.2", exact=True).first.select_text()
    updates()
    updates()
    assert page.evaluate("() => getSelection().toString()") == "10.0.0.2"


def test_selected_guests_and_a_typed_search_stay(page: Page, updates: Updates) -> None:
    page.locator("#sections").get_by_role("link", name="Guests").click()
    boxes = page.locator("#content tbody").get_by_role("checkbox")
    expect(boxes).to_have_count(6)
    boxes.nth(1).check()
    boxes.nth(4).check()
    search = page.locator("#content").get_by_role("searchbox")
    search.fill("gue")
    updates()
    updates()
    expect(boxes).to_have_count(8)
    page.keyboard.type("st")
    expect(search).to_have_value("guest")
    expect(page.locator("#content tbody tr:has(:checked)")).to_have_text([re.compile("101"), re.compile("104")])


def test_every_click_arrives_while_updates_keep_coming(page: Page, site: Site) -> None:
    """The updates are sent between press and release, without waiting for them."""
    toggle = page.get_by_role("button", name="Resources of alpha")
    toggle.hover()
    for turn in range(10):
        page.mouse.down()
        site.do("form", count=3 + turn % 2)
        site.do("run_guests", count=7 + turn)
        page.mouse.up()
        expect(toggle).to_have_attribute("aria-expanded", "true" if turn % 2 else "false")


def test_an_update_that_was_rendered_before_a_click_does_not_undo_it(page: Page, updates: Updates) -> None:
    updates()
    page.evaluate("() => { WebSocket.prototype.send = () => {}; }")  # the server never learns of the click
    toggle = page.get_by_role("button", name="Resources of alpha")
    toggle.click()
    updates()
    expect(page.locator("#tree-node-delta")).to_have_count(0)
    assert toggle.get_attribute("aria-expanded") == "false"


def test_a_list_is_refreshed_in_place_although_its_trigger_was_replaced_meanwhile(page: Page, site: Site) -> None:
    page.locator("#sections").get_by_role("link", name="Activity Log").click()
    page.locator(".subtabs").get_by_role("link", name="Cluster Log").click()
    site.do("log_event", message="first entry")
    expect(page.locator("#shown")).to_contain_text("first entry")
    refresh = OnItsWay(page, "**/datacenter/log?*")
    site.do("log_event", message="second entry")
    refresh.await_made()
    trigger = page.locator("#page-refresh").element_handle()
    site.do("log_event", message="third entry")
    page.wait_for_function("(trigger) => !trigger.isConnected", arg=trigger)
    for entry in ("second entry", "third entry"):
        refresh.await_made()
        refresh.let_go()
        expect(page.locator("#content")).to_contain_text(entry)
        expect(page.locator("#shown")).to_have_count(1)


def test_a_response_for_a_page_that_was_left_is_dropped(page: Page, site: Site) -> None:
    """The `visitor` fixture fails the test if htmx logs that the fragment has no target."""
    page.route("**/late", lambda route: route.fulfill(body='<p id="gone" hx-swap-oob="true"></p>'))
    page.evaluate("""() => {
      const lazy = Object.assign(document.createElement('p'), {id: 'gone'});
      document.querySelector('.page').append(lazy);
      window.answered = htmx.ajax('GET', '/late', {source: lazy, target: lazy});
      lazy.remove();
    }""")
    page.evaluate("() => window.answered")
    expect(page.locator("#failure-bar")).to_be_hidden()
