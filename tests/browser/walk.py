"""The list of pages, and a walk through them and their dialogs by keyboard, in both themes.

The walk follows the links of the tree and the tabs, so the shell loads once. `looked.py` has the checks. They run in
German, which has the longer texts, at every width. The theme alternates from one page or dialog to the next, because it
changes only colours. Axe takes most of the time, so it checks one of the widths, in rotation, and skips a
dialog that consists only of structures that it has checked in other dialogs.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field

from playwright.sync_api import Locator, Page, TimeoutError, ViewportSize, expect

from tests.browser import looked
from tests.browser.menus import reveal
from tests.browser.site import POLL_MS, await_live, go
from tests.cheap import EXHAUSTIVE

WIDTHS = {360: 740, 1024: 768, 1440: 900}
DIALOG_WIDTHS = (360, 1440)  # dialogs have a maximum width, so 1024 would show nothing new
THEMES = ("light", "dark")
DATACENTER = (
    "summary", "cluster", "what-if", "options", "options/compatibility", "machines",
    "machines/removed", "networks", "machines/foreign", "storage", "images",
    "backup", "backup/guests", "backup/archives", "backup/calendar", "replication", "snapshots", "snapshots/schedules",
    "permissions", "permissions/groups", "permissions/pools", "permissions/roles", "permissions/bridges",
    "permissions/acl", "permissions/tokens", "permissions/two-factor", "permissions/realms",
    "permissions/rights?userid=root@pam", "tasks", "log", "events", "alerts", "alerts/history", "alerts/rules",
    "alerts/targets", "alerts/silences", "config", "api", "updates", "acme", "acme/plugins", "ceph",
    "mappings", "mappings/usb", "mappings/dir", "capacity", "options/metric-servers",
)  # fmt: skip
NODE = ("", "/network", "/storage", "/time", "/services", "/journal", "/certificates", "/updates", "/tasks")
NODE += ("/options", "/disks", "/disk-usage")
PAGES = [f"/datacenter/{name}" for name in DATACENTER] + [f"/nodes/alpha{tab}" for tab in NODE] + ["/account"]
# Of a machine that `furnished.py` makes.
MACHINE = [f"/machines/100{tab}" for tab in (
    "", "/hardware", "/cloud-init", "/options", "/snapshots", "/backup", "/replication", "/history", "/tasks",
    "/permissions",
)]  # fmt: skip
FIREWALL = [*(f"/datacenter/firewall{tab}" for tab in ("", "/nodes", "/sets")), "/machines/100/firewall"]
FIREWALL += ["/nodes/alpha/firewall"]
STORAGE = [f"/storage/alpha/local{tab}" for tab in ("", "/backup")]
NETWORKS = [f"/datacenter/networks/{tab}" for tab in ("interfaces", "vnets", "port-forwards", "addresses")]
AVAILABILITY = [*(f"/datacenter/availability{tab}" for tab in ("", "/rules", "/nodes")), "/machines/105/availability"]
# These need a deployed Ceph, so `test_ceph.py` walks them.
CEPH = [f"/datacenter/ceph{tab}" for tab in ("", "/osds", "/services", "/pools", "/configuration", "/log")]
NO_ENGLISH_IN = ("/datacenter/api",)  # its descriptions are the API's own
ARRIVED = """path => location.pathname + location.search === path && !document.querySelector('#content.htmx-request')
  && !document.querySelector('#content .htmx-added')
  && [...document.querySelectorAll('#content link[rel=stylesheet]')].every((one) => one.sheet)"""
UNSETTLED = """() => [location.href, ...[...document.querySelectorAll('.htmx-request, .htmx-added, #content link')]
  .map((one) => one.cloneNode().outerHTML)]"""
OPENERS = "#content :is(button:visible, .dropdown:visible .menu-item)[data-dialog]:enabled"
DIALOG = "dialog[open]"


def dialog_of(address: str) -> str:
    """Which dialog it is: the same one for each row of a list."""
    path = address.partition("?")[0].split("/")
    same = ("alpha", "beta", "gamma", "delta")
    return "/".join("*" if part in same else "edit" if part.startswith("edit-") else part for part in path)


def navigate(page: Page, url: str, path: str) -> None:
    """Follow a link of the tree or the tabs if there is one, which is cheaper than loading the page."""
    link = page.locator(f'#tree a[href="{path}"]:visible, #content nav a[href="{path}"]:visible')
    if link.count() == 0:
        go(page, url + path)
    else:
        link.first.focus()
        page.keyboard.press("Enter")
    try:
        page.wait_for_function(ARRIVED, arg=path, polling=POLL_MS)
    except TimeoutError as error:
        error.add_note(f"{path} did not arrive: {page.evaluate(UNSETTLED)}")
        raise


@dataclass
class Walk:
    """`seen` are the dialogs that were opened."""

    page: Page
    language: str = "en"
    problems: list[str] = field(default_factory=list)
    seen: set[str] = field(default_factory=set)
    structures: set[str] = field(default_factory=set)

    def pages(self, url: str) -> Iterator[str]:
        paths = [*PAGES, *MACHINE, *FIREWALL, *STORAGE, *AVAILABILITY, *NETWORKS]
        for turn, path in enumerate(paths if EXHAUSTIVE else paths[::4]):
            self.wide()
            self.go(url, path)
            self.look(path, turn, "#content" if turn else "html")  # what surrounds every page is looked at once
            yield path

    def wide(self) -> None:
        self.resize(1440)

    def resize(self, width: int) -> None:
        if self.page.viewport_size != (size := ViewportSize(width=width, height=WIDTHS[width])):
            self.page.set_viewport_size(size)

    def go(self, url: str, path: str) -> None:
        navigate(self.page, url, path)
        if not self.page.evaluate("() => 'axe' in window"):
            self.page.evaluate(looked.AXE)

    def use(self, what: Locator) -> None:
        what.focus()
        self.page.keyboard.press("Enter")

    def speak(self, language: str) -> None:
        """As a visitor chooses it: in the menu."""
        self.wide()
        self.use(self.page.locator(".user-button"))
        self.use(self.page.locator(f'.menu-item[lang="{language}"]'))
        expect(self.page.locator("html")).to_have_attribute("lang", language)
        await_live(self.page)
        self.language = language

    # --- looking ------------------------------------------------------------------------------------------------------

    def look(self, what: str, turn: int, where: str, widths: Sequence[int] = tuple(WIDTHS)) -> None:
        found: list[str] = []
        theme, axe_width = THEMES[turn % len(THEMES)], widths[turn // len(THEMES) % len(widths)]
        self.page.keyboard.press("Shift")  # a key was pressed last: whatever has the focus shows it
        self.page.evaluate(looked.SET_THEME, theme)
        for width in widths:
            self.resize(width)
            found += [f"at {width} in {theme} {each}" for each in self.page.evaluate(looked.LAYOUT_AND_FOCUS, where)]
            if width == axe_width and (where != DIALOG or self.has_new_structure()):
                found += [f"at {width} in {theme} {each}" for each in self.page.evaluate(looked.BY_AXE, where)]
        if self.language == "de" and what.split(" ")[0] not in NO_ENGLISH_IN:
            found += [f"is English: {words}" for words in self.page.evaluate(looked.ENGLISH, where)]
        self.problems += [f"{what} in {self.language} {each}" for each in found]

    def has_new_structure(self) -> bool:
        new = set(self.page.evaluate(looked.STRUCTURES, DIALOG)) - self.structures
        self.structures |= new
        return bool(new) or EXHAUSTIVE

    # --- dialogs ------------------------------------------------------------------------------------------------------

    def dialogs(self, path: str) -> None:
        """Every dialog that a button of this page opens, and no other page's did."""
        self.wide()
        for address in self.page.locator(OPENERS).evaluate_all("all => all.map((one) => one.getAttribute('hx-get'))"):
            name = dialog_of(address or "")
            if address and name not in self.seen:
                self.seen.add(name)
                self.dialog(self.page.locator(f'{OPENERS}[hx-get="{address}"]').first, f"{path} {name}")
                self.wide()

    def dialog(self, button: Locator, what: str) -> None:
        shown = self.page.locator(DIALOG)
        opener = reveal(button)
        self.use(button)
        expect(shown).to_be_visible()
        expect(shown).not_to_have_class(re.compile("htmx-added"))
        expect(shown.locator("[data-asking]")).to_have_count(0)
        behind = shown.evaluate_handle(looked.HIDE_PAGE_BEHIND)
        self.look(what, len(self.seen), DIALOG, DIALOG_WIDTHS)
        behind.evaluate(looked.SHOW_AGAIN)
        self.page.keyboard.press("Shift+Tab")
        if self.page.evaluate("() => !document.activeElement.matches('body, dialog[open], dialog[open] *')"):
            self.problems.append(f"{what} lets the focus out")
        self.page.keyboard.press("Escape")
        expect(shown).to_have_count(0)
        self.is_given_back(opener, what)

    def is_given_back(self, button: Locator, what: str) -> None:
        try:
            expect(button).to_be_focused()
        except AssertionError:
            self.problems.append(f"{what} does not give the focus back to what opened it")
