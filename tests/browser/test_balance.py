"""A node that is short of memory advises a move, and a click makes it: two daemons whose machines are pretended."""

import psutil
import pytest
from playwright.sync_api import expect

from demo.visitor import eventually
from tests.browser.actions import at, send
from tests.browser.conftest import Visitor
from tests.scenarios.conftest import demo_of

pytestmark = [pytest.mark.browser, pytest.mark.slow, pytest.mark.timeout(300)]


def test_the_advice_is_followed_by_a_click(visitor: Visitor) -> None:
    with demo_of("loopback", 2) as visit:
        visit.form()
        alpha, tenth_mib = visit.first, (psutil.virtual_memory().total >> 20) // 10
        for vmid, tenths in ((100, 6), (101, 3)):
            assert (
                alpha.task_end(alpha.post("/nodes/alpha/qemu", vmid=vmid, memory=tenths * tenth_mib, start=1)) == "OK"
            )
        eventually("there is advice", lambda: alpha.get("/nodes/alpha/placement")["advice"], 60)
        page = at(visitor, visit, "alpha", "/nodes/alpha")
        expect(page.locator(".node-notice")).to_contain_text("Memory is low. Migrating VM 101 to beta would free")
        page.locator(".node-notice").get_by_role("button", name="Migrate").click()
        dialog = page.locator("dialog[open]:not(.htmx-added)")
        expect(dialog).to_contain_text("Expected downtime")
        send(dialog)
        expect(page.locator('#tree-machines-beta [data-vmid="101"]')).to_contain_text("Running")
        assert alpha.get("/nodes/alpha/placement")["advice"] is None
        page.close()  # before its node ends
