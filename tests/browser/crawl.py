"""Finds pages, menus and dialogs by following the site's own navigation, so that a new one needs no entry in a list."""

from __future__ import annotations

import contextlib
import re
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field

from playwright.sync_api import Error, Locator, Page, expect

from tests.browser.gallery import Gallery, named
from tests.browser.site import await_live

SECTIONS = "#sections a[href^='/'], #content .subtabs a[href^='/']"
OPENER, DIALOG, MENU = "button[data-dialog][hx-get]:enabled", "dialog[open]", "[popover]:popover-open"
LAZY_MENU = ":is(header, #content) [data-menu-url]:visible"
SETTLED = "() => !document.querySelector('.htmx-request, .htmx-added, .htmx-settling, [data-asking]')"


def kind_of(url: str) -> str:
    """The same for every row of a list."""
    return re.sub(r"(?<=/)(\d+|alpha|beta|gamma|delta|UPID[^/]*)(?=/|$)", "any", url.partition("?")[0])


def settle(page: Page) -> None:
    page.wait_for_function(SETTLED)
    page.wait_for_timeout(200)  # charts are drawn by a script that loads on demand


@dataclass
class Crawl:
    """Takes a screenshot of everything it finds. What fails is recorded in the gallery, and the crawl continues."""

    gallery: Gallery
    page: Page
    url: str
    scene: str
    look: str
    seen: set[str] = field(default_factory=set)

    def site(self, roots: Iterable[str]) -> None:
        """These pages, all that their section menus lead to, and the dialogs of each."""
        paths = list(roots)
        for path in paths:
            with self._recording_failure(path):
                self.visit(path)
                paths += [each for each in dict.fromkeys(self._values(SECTIONS, "href")) if each not in paths]
                self.dialogs()

    def visit(self, path: str) -> None:
        self.page.goto(self.url + path)
        await_live(self.page)
        self._take(named(self.scene, path))

    def dialogs(self) -> None:
        """Those of the current page that no earlier page had."""
        for url in self._new(self._values(f"#content {OPENER}", "hx-get")):
            with self._recording_failure(url):
                self._dialog(self.page.locator(f'#content [hx-get="{url}"]').first, url)
        for menu_url in self._new(self._values(LAZY_MENU, "data-menu-url")):
            with self._recording_failure(menu_url):
                self._menu(menu_url)

    def _menu(self, menu_url: str) -> None:
        def open_menu() -> None:
            self.page.locator(f'[data-menu-url="{menu_url}"]:visible').first.click()
            expect(self.page.locator(f"{MENU} .menu-item").first).to_be_visible()

        open_menu()
        urls = self._new(self._values(f"{MENU} {OPENER}", "hx-get"))
        self.gallery.take_as_it_is(self.page, named(f"{self.scene}-menu", kind_of(menu_url)), self.look)
        self.page.keyboard.press("Escape")
        for url in urls:
            open_menu()
            self._dialog(self.page.locator(f'{MENU} [hx-get="{url}"]').first, url)

    def _dialog(self, opener: Locator, url: str) -> None:
        opener.dispatch_event("click")  # also works for an item of a closed dropdown
        expect(self.page.locator(DIALOG)).to_be_visible()
        self._take(named(f"{self.scene}-dialog", kind_of(url)))
        self.page.keyboard.press("Escape")
        expect(self.page.locator(DIALOG)).to_have_count(0)

    def _take(self, name: str) -> None:
        settle(self.page)
        self.gallery.take(self.page, name, self.look)

    def _values(self, selector: str, attribute: str) -> list[str]:
        script = "(elements, name) => elements.map((each) => each.getAttribute(name))"
        return self.page.locator(selector).evaluate_all(script, attribute)

    def _new(self, urls: Iterable[str]) -> list[str]:
        first_of_kind = {kind_of(url): url for url in reversed(list(urls)) if kind_of(url) not in self.seen}
        self.seen.update(first_of_kind)
        return list(reversed(first_of_kind.values()))

    @contextlib.contextmanager
    def _recording_failure(self, what: str) -> Iterator[None]:
        try:
            yield
        except (Error, AssertionError) as error:
            self.gallery.fault(f"{self.scene} {self.look} {what}: {str(error).splitlines()[0]}")
            self.page.keyboard.press("Escape")
