"""A guest gets a copy on another node by clicks: two daemons with real images, whose machines are pretended."""

import pytest
from playwright.sync_api import expect

from tests.browser.actions import at, opened, send
from tests.browser.conftest import Visitor
from tests.browser.menus import action
from tests.scenarios.conftest import demo_of

pytestmark = [pytest.mark.browser, pytest.mark.slow, pytest.mark.timeout(300), pytest.mark.exhaustive]


def test_a_copy_is_added_seen_with_its_age_and_removed(visitor: Visitor) -> None:
    with demo_of("loopback", 2) as visit:
        visit.form()
        alpha = visit.first
        assert alpha.task_end(alpha.post("/nodes/alpha/qemu", vmid=100, name="web", scsi0="local:0.01")) == "OK"
        page = at(visitor, visit, "alpha", "/machines/100/replication")
        dialog = opened(page, "Add job")
        dialog.get_by_label("Schedule").fill("often")
        dialog.locator("[type=submit]").click()
        expect(dialog.get_by_label("Schedule")).to_have_attribute("aria-invalid", "true")
        dialog.get_by_label("Schedule").fill("*/5")
        send(dialog)
        expect(page.locator("#sheet-copies [data-column=copy] time")).to_be_visible(timeout=60_000)
        page.close()
        page = at(visitor, visit, "beta", "/datacenter/replication")
        dialog = opened(page, "Log")
        expect(dialog).to_contain_text("start replication job")
        page.keyboard.press("Escape")
        action(page.locator("#sheet-copies"), "Sync now").click()
        expect(page.get_by_text("Sync requested").first).to_be_visible()
        dialog = opened(page, "Edit")
        dialog.get_by_label("Rate limit (MB/s)").fill("2.5")
        dialog.get_by_label("Migrate without verifying the replica").check()
        send(dialog)
        assert alpha.get("/cluster/replication/100-0")["schedule"] == "*/5"
        assert visit["beta"].get("/cluster/replication/100-0")["rate"] == 2.5
        assert visit["beta"].get("/cluster/replication/100-0")["skip_verify"] == 1
        dialog = opened(page, "Remove")
        expect(dialog.locator(".consequences")).to_contain_text("After this change, the guest cannot fail over")
        send(dialog)
        expect(page.locator("#shown")).to_contain_text("No replication jobs")
        page.close()  # before its node ends
