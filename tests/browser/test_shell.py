"""What surrounds every page, in a real Chromium: palette, keys, the tree's views, tasks and log, choices."""

from __future__ import annotations

import re

import pytest
from playwright.sync_api import Page, Request, expect

from tests.browser.conftest import Visitor
from tests.browser.site import Site, await_live, go_again, press_sequence, signed_in

SCRIPT = re.compile(r"/(js/app|vendor/quire)\.js$")

pytestmark = [pytest.mark.browser, pytest.mark.slow]


@pytest.fixture
def page(site: Site, visitor: Visitor) -> Page:
    site.do("form", count=3)
    return signed_in(visitor(), site.url)


def test_everything_is_reached_by_the_keyboard_alone(page: Page) -> None:
    sections = page.locator("#sections")
    page.keyboard.press("Control+k")
    expect(page.locator("#palette").get_by_role("combobox")).to_be_focused()
    page.keyboard.type("gamm")
    expect(page.locator("#palette").get_by_role("option").first).to_contain_text("gamma")
    page.keyboard.press("Enter")
    expect(page.get_by_role("heading", level=1)).to_contain_text("gamma")
    press_sequence(page, "gs")
    expect(page.get_by_role("heading", level=1)).to_contain_text("Summary")
    expect(sections.get_by_role("link", name="Summary", exact=True)).to_have_attribute("aria-current", "page")
    page.keyboard.press("]")
    expect(sections.get_by_role("link", name="Guests", exact=True)).to_have_attribute("aria-current", "page")
    page.keyboard.press("?")
    expect(page.get_by_role("dialog", name="Keyboard shortcuts")).to_be_visible()
    page.keyboard.press("Escape")
    page.keyboard.press("/")
    expect(page.locator("#palette").get_by_role("combobox")).to_be_focused()
    page.keyboard.type("nothing is called this")
    expect(page.get_by_text("No results")).to_be_visible()


def test_a_two_key_shortcut_works_while_the_page_is_busy(page: Page) -> None:
    page.evaluate("""addEventListener('keyup', () => {
      for (const until = performance.now() + 1600; performance.now() < until; );
    }, { once: true })""")
    press_sequence(page, "gs")
    expect(page.get_by_role("heading", level=1)).to_contain_text("Summary")


def test_a_key_pressed_while_typing_is_only_typed(page: Page) -> None:
    page.keyboard.press("/")
    expect(page.locator("#palette").get_by_role("combobox")).to_be_focused()
    page.keyboard.type("t?g")
    expect(page.locator("#palette").get_by_role("combobox")).to_have_value("t?g")
    expect(page.get_by_role("dialog", name="Keyboard shortcuts")).to_be_hidden()


def test_the_cluster_log_grows_while_it_is_looked_at(page: Page, site: Site) -> None:
    site.do("log_event", message="this node has started")
    page.get_by_role("tab", name="Tasks").click()
    page.get_by_role("tab", name="Cluster Log").click()
    expect(page.locator("#drawer-log")).to_contain_text("this node has started")
    site.do("log_event", message="node gamma is lost", node="alpha", priority=3)
    expect(page.locator("#drawer-log tr:has(.status-bad)")).to_contain_text("node gamma is lost")
    page.get_by_role("tab", name="Tasks").click()
    expect(page.locator("#log-mark")).to_have_count(0)


def test_choices_stay_after_the_page_is_loaded_anew(page: Page) -> None:
    page.get_by_role("button", name="Folder").click()
    page.locator(".user-button").click()
    page.get_by_role("button", name="Compact").click()
    page.get_by_role("button", name="Absolute times").click()
    go_again(page)
    html = page.locator("html")
    for name, value in (("view", "folder"), ("density", "compact"), ("times", "exact")):
        expect(html).to_have_attribute(f"data-{name}", value)
    expect(page.get_by_role("button", name="Folder")).to_have_attribute("aria-pressed", "true")
    expect(page.locator(".tree-group")).to_have_text(["Nodes"])


def test_the_task_bar_is_one_line_with_progress_until_it_is_expanded(page: Page, site: Site) -> None:
    site.do("run_task", steps=["First step", "Second step"])
    site.do("go_on")
    bar = page.locator("#tasks-running")
    expect(bar).to_contain_text("Second step")
    expect(bar.get_by_role("progressbar")).to_have_attribute("value", "50")
    assert page.locator("#drawer").bounding_box()["height"] == 32
    page.get_by_role("button", name="Show tasks and log").click()
    go_again(page)
    expect(page.locator("#task-list")).to_be_visible()
    site.do("go_on")
    expect(bar).to_contain_text("OK")


def test_the_tree_is_operated_by_keyboard_and_remembers_branches_and_width(page: Page, site: Site) -> None:
    site.do("run_guests", count=3)
    guest, menu = page.locator('#tree [data-vmid="100"]'), page.locator("#context-menu")
    expect(guest).to_be_visible()
    page.locator("#tree-root").focus()
    for key in ("ArrowDown", "ArrowRight", "Shift+F10"):
        page.keyboard.press(key)
    expect(menu.get_by_role("link", name="Console")).to_be_focused()
    page.keyboard.press("Escape")
    expect(guest).to_be_focused()
    page.keyboard.press("ArrowLeft")
    page.keyboard.press("ArrowLeft")
    expect(guest).to_have_count(0)
    width = page.locator("#tree").bounding_box()["width"]
    page.get_by_role("separator", name="Tree width").press("ArrowRight")
    go_again(page)
    expect(page.locator('#tree [data-vmid="101"]')).to_be_visible()
    expect(guest).to_have_count(0)
    assert page.locator("#tree").bounding_box()["width"] == width + 16


def test_with_a_thousand_guests_the_tree_loads_a_branch_when_it_is_expanded(page: Page, site: Site) -> None:
    site.do("run_guests", count=1000)
    expect(page.locator(".tree-count")).to_have_text(["334", "333", "333"])
    expect(page.locator("#tree [data-vmid]")).to_have_count(0)
    page.get_by_role("button", name="Resources of beta").click()
    expect(page.locator("#tree [data-vmid]")).to_have_count(333)
    page.keyboard.press("Control+k")
    expect(page.locator("#palette input")).to_be_focused()
    page.keyboard.type("guest-1099")
    expect(page.locator("#palette").get_by_role("option").first).to_contain_text("1099 guest-1099")


def test_the_create_menu_opens_a_dialog_on_its_own_page(page: Page) -> None:
    page.locator("#create-button").click()
    page.locator("#context-menu").get_by_role("link", name="Add backup job").click()
    expect(page.get_by_role("dialog", name="Add backup job")).to_be_visible()
    expect(page.locator("#sections [aria-current]")).to_have_text("Backup")


def test_no_navigation_wraps_or_overflows_at_any_width(page: Page) -> None:
    page.context.add_cookies([{"name": "QuireLanguage", "value": "de", "url": page.url}])
    go_again(page)
    for width in (360, 480, 701, 861, 1001, 1100, 1101, 1440):
        page.set_viewport_size({"width": width, "height": 800})
        problems = page.evaluate("""() => {
          const all = (selector) => [...document.querySelectorAll(selector)];
          const links = all('#sections a').map((link) => link.getBoundingClientRect());
          const isOneLine = ['top', 'left'].some((edge) => new Set(links.map((box) => box[edge])).size === 1);
          const bars = all('.header, .header-start, .header-end, .drawer-head, #sections a, html');
          const overflows = (bar) => bar.scrollWidth > bar.clientWidth + 1 || bar.scrollHeight > bar.clientHeight + 1;
          return [...(isOneLine ? [] : ['sections']), ...bars.filter(overflows).map((bar) => bar.className)];
        }""")
        assert problems == [], width


def test_the_cluster_log_page_is_updated_by_push(page: Page, site: Site) -> None:
    page.locator("#sections").get_by_role("link", name="Activity Log").click()
    page.locator(".subtabs").get_by_role("link", name="Cluster Log").click()
    expect(page.locator("#shown")).to_contain_text("No log entries")
    site.do("log_event", message="this node has started")
    expect(page.locator("#shown")).to_contain_text("this node has started")


def test_another_node_s_task_is_in_the_list_as_it_runs(page: Page, site: Site) -> None:
    upid = "UPID:beta:00001267:00000009:68A1B6C3:clusterjoin::root@pam:"
    site.do("hear_of_task", upid=upid)
    row = page.locator("#task-list tr", has_text="beta")
    expect(row).to_contain_text("Running")
    site.do("hear_of_task", upid=upid, end_time_s=1755428600, status="OK")
    expect(row).to_contain_text("OK")


def test_a_page_whose_script_is_lost_says_so_tries_once_by_itself_and_is_live_when_it_comes(page: Page) -> None:
    asked: list[str] = []

    def is_second(request: Request) -> bool:
        if SCRIPT.search(request.url):
            asked.append(request.url)
        return len(asked) == 2

    page.route(SCRIPT, lambda route: route.abort())
    with page.expect_request(is_second):
        page.reload()
    bar = page.locator("#script-bar")
    expect(bar).to_contain_text("This page did not load completely")
    expect(page.locator(".live-missing")).to_be_visible()
    page.unroute(SCRIPT)
    bar.get_by_role("link", name="Reload").click()
    await_live(page)
    expect(bar).to_be_hidden()
    expect(page.locator(".live-flow")).to_have_text("Live")
    assert page.evaluate("() => sessionStorage.getItem('quire.loaded-anew')") is None


def test_it_can_be_installed_as_an_app(page: Page) -> None:
    found = page.evaluate(
        "async () => { const m = await (await fetch(document.querySelector('[rel=manifest]').href)).json();"
        " return Promise.all(m.icons.map(async (icon) =>"
        " (await fetch(new URL(icon.src, document.querySelector('[rel=manifest]').href))).status)); }"
    )
    assert found == [200, 200, 200]
