"""Reaching a button that may be an item of a closed dropdown menu."""

from __future__ import annotations

import re

from playwright.sync_api import Locator, Page, expect


def focus_owner(item: Locator) -> Locator:
    """The control that gets the focus back after the item's dialog: its menu's button, or the item itself."""
    menu = item.evaluate("item => item.closest('[popover]')?.id")
    return item.page.locator(f'[popovertarget="{menu}"]') if menu else item


def reveal(item: Locator) -> Locator:
    """Open the item's menu by keyboard, if it has one. Returns its `focus_owner`."""
    owner = focus_owner(item)
    if owner is not item and not item.is_visible():
        owner.focus()
        item.page.keyboard.press("Enter")
        expect(item).to_be_visible()
    return owner


def action(within: Page | Locator, name: str | re.Pattern[str]) -> Locator:
    """The visible button of an action in `within`, whose menu is opened if necessary."""
    named = within.get_by_role("button", name=name, include_hidden=True)
    item = named.and_(named.page.locator(":visible, [popover] *")).first
    reveal(item)
    return item


def create_item(page: Page, name: str) -> Locator:
    """An item of the header's Create menu, which is loaded when it opens."""
    page.locator("#create-button").click()
    item = page.locator(":popover-open").get_by_role("button", name=name)
    expect(item).to_be_visible()
    return item
