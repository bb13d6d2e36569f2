"""The Snapshots page, the rollback dialog and the alerts about guests, in Chromium over a real daemon."""

import re

import pytest
from playwright.sync_api import expect

from cluster.control.store_requests import StoreRead, StoreWrite
from tests.browser.actions import row, submit
from tests.browser.furnished import administrator
from tests.browser.menus import action
from tests.browser.services import Services
from tests.browser.site import authenticate, go
from tests.scenarios.evidence import ask

pytestmark = [pytest.mark.browser, pytest.mark.slow]


@pytest.fixture(scope="module")
def api(tmp_path_factory):
    node = Services(tmp_path_factory.mktemp("snapshots"))
    node.start("whole")
    try:
        api = administrator(node)
        api.put("/cluster/alerts/settings/rule/guest-filesystem", threshold=10)
        for vmid, name in enumerate(("web", "db", "locked"), 100):
            values = {"name": name, "scsi0": "local:32,format=qcow2", "agent": 1, "start": int(name == "web")}
            assert api.task_end(api.post("/nodes/alpha/qemu", vmid=vmid, **values)) == "OK"
            assert api.task_end(api.post(f"/nodes/alpha/qemu/{vmid}/snapshot", snapname="before-upgrade")) == "OK"
        for path in ("nodes/alpha/qemu-server/101.conf", "nodes/alpha/qemu-server/102.conf"):
            ask(
                api,
                StoreWrite(path, re.sub(rb"snaptime: \d+", b"snaptime: 1700000000", ask(api, StoreRead(path))["data"])),
            )
        api.put("/nodes/alpha/qemu/102/config", lock="backup")
        yield api
    finally:
        node.stop("whole")


@pytest.fixture
def page(api, visitor):
    return authenticate(visitor(), api.url)


def test_old_snapshots_need_attention_and_are_deleted_together(api, page):
    go(page, f"{api.url}/datacenter/summary")
    item = page.locator("#summary-attention li", has_text="2 snapshots are older than 30 days.")
    go(page, api.url + item.locator("a").get_attribute("href"))
    rows = page.locator("#table-all-snapshots tbody tr")
    expect(rows).to_have_text([re.compile(rf"{name}.*Old.*MiB", re.DOTALL) for name in ("db", "locked")])
    expect(page.get_by_role("button", name="Delete selected")).to_be_disabled()
    page.get_by_label("Select all").check()
    page.get_by_role("button", name="Delete selected").click()
    expect(page.locator("dialog[open] li").first).to_contain_text("Skipped: the guest is locked.")
    submit(page)
    expect(rows).to_have_count(1)
    page.get_by_label("Type").select_option("")
    expect(rows).to_contain_text(["locked", "web"])


def test_a_schedule_is_added_edited_and_removed(api, page):
    go(page, f"{api.url}/datacenter/snapshots/schedules").get_by_role("button", name="Add schedule").click()
    form = page.locator("dialog[open]")
    form.get_by_label("Name").fill("nightly")
    form.get_by_label("Schedule", exact=True).fill("2099-01-01")
    form.get_by_role("checkbox", name="100 web").check()
    submit(page)
    expect(row(page, "nightly")).to_contain_text("7 latest")
    row(page, "nightly").get_by_role("button", name="Edit").click()
    form.get_by_label("Selection").select_option("all")
    form.locator("[name=keep-last]").fill("")
    form.locator("[name=keep-daily]").fill("3")
    submit(page)
    saved = api.get("/cluster/snapshot-schedules/nightly")
    assert [saved.get(key) for key in ("all", "vmid", "keep-last", "keep-daily")] == [1, None, None, 3]
    row(page, "nightly").get_by_role("button", name="Remove").click()
    submit(page)
    expect(page.locator("#content")).to_contain_text("No snapshot schedules")


def test_alerts_name_their_guest_in_one_sentence(api, page):
    assert api.task_end(api.post("/nodes/alpha/apt/update")) == "OK"
    assert api.task_end(api.delete("/nodes/alpha/qemu/100/snapshot/missing")) != "OK"
    attention = go(page, f"{api.url}/datacenter/summary").locator("#summary-attention")
    full = "A file system of web (100) is at least 10 % full."
    for text in ("Deleting a snapshot of web (100) failed: ", "Security updates are pending on alpha (2).", full):
        expect(attention).to_contain_text(text, timeout=60_000)
    expect(go(page, f"{api.url}/datacenter/events").get_by_text(full, exact=True)).to_be_visible()
    expect(row(go(page, f"{api.url}/datacenter/alerts"), full)).to_contain_text("Warning")
    expect(go(page, f"{api.url}/machines/100").locator(".stats")).to_contain_text("Fullest file system: /")


def test_a_rollback_announces_the_stop_and_starts_the_vm_again(api, page):
    go(page, f"{api.url}/machines/100/snapshots").get_by_role("button", name="Roll back").click()
    expect(page.locator("dialog[open]")).to_contain_text("VM 100 (web) will be stopped.")
    submit(page)
    (task,) = api.get("/nodes/alpha/tasks", typefilter="qmrollback", source="all")
    assert api.task_end(task["upid"]) == "OK"
    assert api.get("/nodes/alpha/qemu/100/status/current")["status"] == "running"


def test_adding_a_target_does_not_replace_one_of_the_same_name(api, page):
    api.put("/cluster/alerts/settings/ntfy/phone", url="http://127.0.0.1:1/first", disable=1)
    action(go(page, f"{api.url}/datacenter/alerts/targets"), "ntfy").click()
    form = page.locator("dialog[open]")
    form.get_by_label("Name").fill("phone")
    form.get_by_label("URL").fill("http://127.0.0.1:1/second")
    form.locator("[type=submit]").click()
    expect(form).to_contain_text("already exists")
    assert "/first" in str(api.get("/cluster/alerts/settings"))
