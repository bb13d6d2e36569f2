"""Date inputs, in a real Chromium."""

import pytest
from playwright.sync_api import expect

from tests.browser.actions import at, opened
from tests.browser.conftest import Visitor
from tests.scenarios.conftest import demo_of

pytestmark = [pytest.mark.browser, pytest.mark.slow, pytest.mark.timeout(300)]


def test_a_date_without_a_time_is_refused_instead_of_meaning_never(visitor: Visitor) -> None:
    with demo_of("loopback", 1) as visit:
        visit.first.post("/access/users", userid="alice@pve")
        page = at(visitor, visit, "alpha", "/datacenter/permissions")
        dialog = opened(page, "Edit: alice@pve")
        dialog.get_by_label("Expires").press_sequentially("01012090")
        dialog.locator("[type=submit]").click()
        expect(dialog).to_contain_text("Enter a date and a time.")
        page.close()
