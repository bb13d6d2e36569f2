"""The Networks page in a browser, on two daemons with simulated host networks."""

import pytest
from playwright.sync_api import Locator, Page, expect

from tests.browser import looked
from tests.browser.actions import at, opened, opened_by, send
from tests.browser.conftest import Visitor
from tests.scenarios.conftest import demo_of

pytestmark = [pytest.mark.browser, pytest.mark.slow, pytest.mark.timeout(300), pytest.mark.exhaustive]


def show_tab(page: Page, name: str) -> None:
    page.locator(".subtabs").get_by_role("link", name=name).click()
    expect(page.locator(".subtabs [aria-current]")).to_have_text(name)


def press(button: Locator) -> None:
    button.press("Enter")


def assert_accessible(page: Page, where: str) -> None:
    if not page.evaluate("() => 'axe' in window"):
        page.evaluate(looked.AXE)
    assert page.evaluate(looked.BY_AXE, where) == []


def test_a_new_cluster_gets_a_bridge_a_vlan_and_a_guest_network(visitor: Visitor) -> None:
    with demo_of("loopback", 2) as visit:
        visit.form()
        alpha, page = visit.first, at(visitor, visit, "alpha", "/datacenter/networks")
        expect(page.locator("#shown")).to_contain_text("Corosync link 0 shares eno1 with migration traffic")

        page.locator("#create-button").click()
        dialog = opened_by(page.get_by_role("link", name="Create Bridge"))
        expect(dialog.get_by_label("Changes").first).to_contain_text("iface vmbr0 inet static")
        press(dialog.get_by_role("button", name="Apply"))
        for node in ("beta", "alpha"):
            expect(dialog).to_contain_text(f"Confirm the change on {node}")
            press(dialog.get_by_role("button", name="Confirm"))
        expect(dialog).to_contain_text("The change was applied.")
        assert_accessible(page, "dialog[open]")
        page.keyboard.press("Escape")

        dialog = opened(page, "Create VLAN interface")
        dialog.get_by_label("VLAN ID").fill("20")
        dialog.get_by_label("Address of alpha", exact=True).fill("10.20.0.1/24")
        address = dialog.get_by_label("Address of beta", exact=True)
        address.fill("10.20.0.300/24")
        expect(address).to_have_attribute("aria-invalid", "true")
        assert_accessible(page, "dialog[open]")
        dialog.get_by_role("checkbox", name="beta").uncheck()
        expect(address).to_be_hidden()
        press(dialog.get_by_role("button", name="Save as pending"))
        expect(page.locator("#host-changes")).to_contain_text("address 10.20.0.1/24")
        assert_accessible(page, "#content")
        dialog = opened(page, "Review and apply")
        press(dialog.get_by_role("button", name="Apply"))
        expect(dialog).to_contain_text("The change was applied.")
        page.keyboard.press("Escape")

        show_tab(page, "Guest networks")
        dialog = opened(page, "Create network")
        dialog.get_by_label("Name").fill("office")
        dialog.get_by_label("VLAN ID").fill("30")
        send(dialog)
        expect(page.get_by_role("row", name="office")).to_contain_text("Available alpha, beta")
        assert_accessible(page, "#content")

        created = alpha.post("/nodes/alpha/qemu", vmid=100, name="web", net0="virtio,bridge=office")
        assert alpha.task_end(created) == "OK"
        show_tab(page, "Overview")
        expect(page.locator("#diagram-alpha .net-children li", has_text="office").last).to_contain_text("100 web")
        assert_accessible(page, "#content")

        alpha.put("/cluster/options", migration="secure,network=10.20.0.0/24")
        dialog = opened(page, "Test network")
        expect(dialog.get_by_role("listitem").filter(has_text="Migration network")).to_contain_text("beta: Missing")
        expect(dialog.get_by_role("listitem").filter(has_text="VLAN 30")).to_contain_text("OK")
        assert_accessible(page, "dialog[open]")
        page.close()  # before its node ends
