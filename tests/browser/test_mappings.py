"""Resource mappings and the passthrough dialogs in a real Chromium, with simulated devices."""

import re

import pytest
from playwright.sync_api import expect

from tests.browser.actions import at, opened, send
from tests.browser.site import go
from tests.scenarios.conftest import demo_of

pytestmark = [pytest.mark.browser, pytest.mark.slow, pytest.mark.timeout(300)]


def test_a_card_is_mapped_and_added_to_a_vm_but_the_hosts_nic_is_refused(visitor):
    with demo_of("loopback", 1) as site:
        node = site.first
        assert node.task_end(node.post("/nodes/alpha/qemu", vmid=100)) == "OK"
        dialog = opened(page := at(visitor, site, "alpha", "/datacenter/mappings"), "Add")
        dialog.get_by_label("Name").fill("gpu")
        dialog.get_by_label(re.compile("all functions.*RTX A5000.*IOMMU group 14")).check()
        dialog.get_by_label("I350").check()
        dialog.locator("[type=submit]").click()
        expect(dialog).to_contain_text("The host needs this device for eno1.")
        dialog.get_by_label("I350").uncheck()
        send(dialog)
        dialog = opened(page, "Edit")
        dialog.get_by_label("Description").fill("Rendering")
        send(dialog)
        expect(page.locator("#shown")).to_contain_text(re.compile("alpha 0000:01:00.*Rendering", re.DOTALL))

        dialog = opened(go(page, f"{node.url}/machines/100/hardware"), "PCI device")
        dialog.get_by_label("Host device").select_option("0000:02:00.0")
        dialog.locator("[type=submit]").click()
        expect(dialog).to_contain_text("its IOMMU group holds eno1")
        dialog.get_by_label("Host device").select_option("")
        dialog.get_by_label("Resource mapping").select_option("gpu")
        send(dialog)
        dialog = opened(page, "USB device")
        dialog.get_by_label("Host device").select_option("10c4:ea60")
        send(dialog)
        assert (
            node.get("/nodes/alpha/qemu/100/config").items() >= {"hostpci0": "mapping=gpu", "usb0": "10c4:ea60"}.items()
        )
        assert node.task_end(node.post("/nodes/alpha/qemu/100/status/start")) == "OK"
