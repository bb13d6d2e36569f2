"""Reaching a button that may be an item of a closed dropdown menu."""

from __future__ import annotations

from playwright.sync_api import Locator, Page, expect


def reveal(item: Locator) -> Locator:
    """Open the item's menu by keyboard, if it has one. Returns the control that gets the focus back after a dialog."""
    menu = item.evaluate("item => item.closest('[popover]')?.id")
    if not menu:
        return item
    button = item.page.locator(f'[popovertarget="{menu}"]')
    if not item.is_visible():
        button.focus()
        item.page.keyboard.press("Enter")
        expect(item).to_be_visible()
    return button


def action(within: Page | Locator, name: str) -> Locator:
    """The visible button of an action in `within`, whose menu is opened if necessary."""
    item = within.get_by_role("button", name=name, include_hidden=True).first
    reveal(item)
    return item
