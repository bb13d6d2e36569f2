"""Steps that several browser tests take."""

import re
from typing import Any

from playwright.sync_api import Locator, Page, expect

from demo.visitor import Visit
from tests.browser.conftest import Visitor
from tests.browser.menus import action
from tests.browser.site import signed_in


def sign_out(page: Page) -> None:
    page.locator(".user-button").click()
    page.get_by_role("button", name="Sign out").click()
    expect(page.get_by_role("button", name="Sign in", exact=True)).to_be_visible()


SOON_S = 120


def run_task(dialog):
    dialog.locator("[type=submit]").click()
    expect(dialog.locator(".log")).to_contain_text("TASK ", timeout=1000 * SOON_S)
    expect(dialog.locator(".log")).to_contain_text("TASK OK")
    dialog.locator("footer").get_by_role("button", name="Close").click()


def row(page: Page, name: str) -> Any:
    return page.locator(".table-sheet tbody tr", has=page.locator("th", has_text=name))


def submit(page: Page) -> None:
    page.locator("dialog[open] [type=submit]").click()
    expect(page.locator("dialog[open]")).to_have_count(0)


def at(visitor: Visitor, hosts: Visit, node: str, path: str) -> Page:
    return signed_in(visitor(viewport={"width": 1440, "height": 900}), hosts[node].url + path, hosts.password)


def opened(page: Page, button: str) -> Locator:
    return opened_by(action(page.locator("#content"), re.compile(f"^{button}($|:)")))


def opened_by(button: Locator) -> Locator:
    dialog = button.page.locator("dialog[open]:not(.htmx-added)")
    button.click()
    expect(dialog).to_be_visible()
    return dialog


def send(dialog: Locator) -> None:
    dialog.locator("[type=submit]").click()
    expect(dialog).to_have_count(0)
