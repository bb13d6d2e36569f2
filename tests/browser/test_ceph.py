"""Ceph is deployed and operated in a real Chromium, on the simulated backend. The tests build on each other."""

import pytest
from playwright.sync_api import expect

from demo import ceph
from tests.browser import ceph_pages
from tests.browser.actions import at
from tests.browser.keyed import Keyed
from tests.browser.menus import action
from tests.browser.walk import CEPH, DIALOG, DIALOG_WIDTHS, Walk, navigate
from tests.scenarios.conftest import demo_of

pytestmark = [pytest.mark.browser, pytest.mark.slow, pytest.mark.timeout(600)]


@pytest.fixture(scope="module")
def hosts():
    with demo_of("loopback", 3, hypervisor="simulated") as here:
        here.form()
        yield here


def test_the_wizard_keeps_its_input_and_the_page_follows_the_deployment(hosts, visitor):
    page = at(visitor, hosts, "alpha", "/datacenter/storage")
    page.locator("#shown").get_by_role("link", name="Ceph").click()
    keyed = Keyed(page)
    keyed.open(page.get_by_role("button", name="Deploy Ceph"))
    dialog = keyed.dialog
    page.keyboard.press("Enter")
    page.keyboard.press("Enter")
    expect(dialog.get_by_text("Select a disk.")).to_be_visible()
    ceph_pages.select_disks(dialog, {"alpha": ["/dev/sdc"], "beta": ["/dev/sdc"]})
    expect(dialog.locator("output")).to_have_text("Disks: 2 · Nodes: 2")
    page.keyboard.press("Enter")
    keyed.fill({"pool": "no spaces", "cephfs": "1"})
    ceph_pages.review(dialog)
    expect(dialog.get_by_label("Storage name")).to_be_focused()
    keyed.correct({"pool": "vms"})
    assert "at least three nodes" in ceph_pages.review(dialog)
    expect(dialog.locator("[type=submit]")).to_be_disabled()

    for _ in range(2):
        dialog.get_by_role("button", name="Back").click()
    ceph_pages.select_disks(dialog, {"gamma": ["/dev/sdc"]})
    ceph_pages.next_step(dialog)
    review = ceph_pages.review_and_confirm(dialog)
    assert "1.5 TiB" in review and "DEMO-GAMMA-SDC" in review and "stopped maintaining" in review
    ceph_pages.await_operation(page)
    ceph_pages.await_health(page)
    expect(page.locator(".ceph-chip")).to_have_count(3)
    expect(page.locator("#ceph-charts canvas")).to_have_count(3)
    assert {"vms", "cephfs"} <= {each["storage"] for each in hosts.first.get("/storage")}
    assert keyed.problems == []


def test_a_disk_is_replaced_and_all_empty_disks_are_added(hosts, visitor):
    page = at(visitor, hosts, "beta", "/datacenter/ceph/osds")
    ceph_pages.osd_action(page, 1, "Replace disk")
    dialog = ceph_pages.wizard(page)
    expect(dialog.locator(".ceph-old-disk")).to_contain_text("-SDC")
    dialog.locator('[data-path="/dev/sdd"]').check()
    ceph_pages.review_and_confirm(dialog)
    ceph_pages.await_operation(page)
    expect(page.locator("#ceph-osd-1")).to_contain_text("-SDD")

    action(page, "Add disks").click()
    ceph_pages.wizard(page).get_by_label("Select all").check()
    ceph_pages.review_and_confirm(dialog)
    ceph_pages.await_operation(page)
    expect(page.locator("[id^=ceph-osd-]")).to_have_count(9)


@pytest.mark.exhaustive
def test_every_tab_and_dialog_is_accessible_and_fits(hosts, visitor):
    if hosts.first.get(ceph.OPERATION) is None:  # the earlier tests were not selected
        ceph.begin_deployment(hosts.first, network="127.20.0.0/24", cephfs=1)
        ceph.finish_operation(hosts.first)
    page = at(visitor, hosts, "alpha", "/datacenter/ceph")
    walk = Walk(page)
    walk.speak("de")
    for turn, path in enumerate(CEPH):
        walk.go(hosts.first.url, path)
        expect(page.locator("[data-asking]")).to_have_count(0)
        walk.look(path, turn, "#content")
        walk.dialogs(path)
    navigate(page, hosts.first.url, "/datacenter/ceph/osds")
    page.locator("#ceph-osd-0 button").click()
    page.locator(":popover-open .menu-item").first.click()
    ceph_pages.wizard(page)
    walk.look("replace", 1, DIALOG, DIALOG_WIDTHS)
    assert walk.problems == [], "\n".join(walk.problems)
