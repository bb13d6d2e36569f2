"""The pages of storages, nodes and firewalls, and the backup and membership dialogs, in Chromium over real daemons."""

import io
import re
import tarfile

import pytest
from playwright.sync_api import expect

from tests.browser.actions import at, opened, opened_by, send
from tests.browser.site import go
from tests.scenarios.conftest import demo_of

pytestmark = [pytest.mark.browser, pytest.mark.slow, pytest.mark.timeout(300)]


@pytest.fixture(scope="module")
def hosts():
    """alpha has four VMs. The last test joins beta to it."""
    with demo_of("loopback", 2) as site:
        for vmid, name in enumerate(("web", "mail", "db", "wiki"), 100):
            disk = {"scsi0": "local:0.01"} if name == "web" else {"start": 1}
            assert (
                site.first.task_end(site.first.post("/nodes/alpha/qemu", vmid=vmid, name=name, memory=512, **disk))
                == "OK"
            )
        yield site


def section(page, name):
    link = page.locator("#sections").get_by_role("link", name=name, exact=True)
    link.click()
    expect(link).to_have_attribute("aria-current", "page")
    return page.locator("#shown")


def upload(page, name, data):
    dialog = opened(page, "Upload")
    dialog.get_by_label("File").set_input_files({"name": name, "mimeType": "application/octet-stream", "buffer": data})
    send(dialog)


def test_a_storage_takes_an_iso_image_and_a_template_and_shows_their_file_sizes(hosts, visitor):
    page = at(visitor, hosts, "alpha", "/storage/alpha/local")
    page.locator("[data-charts]").scroll_into_view_if_needed()
    expect(page.locator("[data-field=total]")).to_contain_text("iB")
    shown = section(page, "ISO images")
    upload(page, "sparse.iso", b"x" + bytes(1_999_999))
    expect(shown.get_by_role("row", name="sparse.iso")).to_contain_text("1.9 MiB")
    with tarfile.open(fileobj=(packed := io.BytesIO()), mode="w:gz") as archive:
        archive.addfile(tarfile.TarInfo("etc/hostname"))
    section(page, "Container templates")
    upload(page, "tiny.tar.gz", packed.getvalue())
    expect(shown).to_contain_text("tiny.tar.gz")
    send(opened(page, "Delete"))
    expect(shown).to_contain_text("No files")
    go(page, f"{hosts.first.url}/datacenter/images")
    expect(page.get_by_role("row", name="sparse.iso")).to_contain_text("1.9 MiB")


def test_guests_are_added_to_a_new_backup_job_and_to_an_existing_one(hosts, visitor):
    page = at(visitor, hosts, "alpha", "/datacenter/summary")
    dialog = opened_by(page.get_by_role("link", name="Add to a job"))
    dialog.get_by_label("101 mail").uncheck()
    dialog.get_by_label("Schedule").fill("2100-01-01")
    send(dialog)
    assert [job["vmid"] for job in hosts.first.get("/cluster/backup")] == ["100,102,103"]
    send(opened_by(page.get_by_role("button", name="Add to a job: 101")))
    assert [job["vmid"] for job in hosts.first.get("/cluster/backup")] == ["100,101,102,103"]
    expect(page.locator("#sheet-guests")).not_to_contain_text("No backup job")
    expect(page.locator("#sheet-drill .stat").first).to_contain_text("04:00")


def test_a_storage_restores_a_backup_links_its_guests_and_grants_a_role(hosts, visitor):
    alpha = hosts.first
    assert alpha.task_end(alpha.post("/nodes/alpha/vzdump", vmid=100, storage="local")) == "OK"
    alpha.post("/access/groups", groupid="ops")
    page = at(visitor, hosts, "alpha", "/storage/alpha/local/backup")
    send(opened(page, "Restore"))
    (task,) = alpha.get("/nodes/alpha/tasks", source="all", typefilter="qmrestore")
    assert alpha.task_end(task["upid"]) == "OK"
    shown = section(page, "Permissions")
    dialog = opened(page, "Add permission")
    dialog.get_by_label("User, group or API token").select_option("group:ops")
    send(dialog)
    expect(shown.get_by_role("row", name="ops")).to_contain_text("/storage/local")
    section(page, "VM disks").get_by_role("link", name="104 web").click()
    expect(page).to_have_url(re.compile("/machines/104"))


def test_a_node_shows_its_system_and_its_allocation(hosts, visitor):
    page, status = at(visitor, hosts, "alpha", "/nodes/alpha"), hosts.first.get("/nodes/alpha/status")
    for text in (status["cpuinfo"]["model"], status["current-kernel"]["release"], status["os-release"]):
        expect(page.locator("#node-system")).to_contain_text(text)
    expect(page.locator("#node-capacity-alpha")).to_contain_text("1.5 GiB of")
    page.get_by_role("link", name="All nodes").click()
    expect(page.locator("#sheet-nodes")).to_contain_text("1.5 GiB of")


@pytest.mark.parametrize(
    ("path", "api"),
    [("/datacenter", "/cluster"), ("/nodes/alpha", "/nodes/alpha"), ("/machines/100", "/nodes/alpha/qemu/100")],
)
def test_rules_of_a_disabled_firewall_are_sorted_and_switched_without_confirmation(hosts, visitor, path, api):
    for port in (83, 82, 81):
        hosts.first.post(f"{api}/firewall/rules", type="in", action="ACCEPT", proto="tcp", dport=port, enable=1)
    page = at(visitor, hosts, "alpha", f"{path}/firewall")
    expect(page.locator("#sheet-firewall")).to_contain_text("The datacenter firewall is disabled")
    handles, ports = page.locator("[data-reorder]"), page.locator("#sheet-rules [data-column=match]")
    handles.first.drag_to(ports.last)
    expect(ports).to_have_text(["tcp 82", "tcp 83", "tcp 81"])
    expect(handles.last).to_be_focused()
    page.keyboard.press("ArrowUp")
    expect(ports).to_have_text(["tcp 82", "tcp 81", "tcp 83"])
    expect(handles.nth(1)).to_be_focused()
    switch = page.get_by_role("switch", name="tcp 81")
    switch.click()
    expect(switch).not_to_be_checked()
    assert [rule["enable"] for rule in hosts.first.get(f"{api}/firewall/rules")] == [1, 0, 1]
    assert hosts.first.get("/cluster/firewall/trials") == []


def test_a_firewall_change_is_confirmed_with_one_click_or_reverted_with_a_notice(hosts, visitor):
    page = at(visitor, hosts, "alpha", "/datacenter/firewall")
    pending, notices = page.locator("#sheet-trials"), page.locator("#sheet-firewall")
    send(opened(page, "Enable firewall"))
    expect(pending).to_contain_text(re.compile(r"Reverts in \d+ s"))
    pending.get_by_role("button", name="Confirm").click()
    expect(pending).to_be_hidden()
    expect(notices).to_be_hidden()
    dialog = opened(page, "Add rule")
    dialog.get_by_label("Comment").fill("forgotten")
    dialog.get_by_text("Advanced").click()
    dialog.get_by_label("Confirmation timeout").fill("5")
    send(dialog)
    expect(notices).to_contain_text("An unconfirmed change was reverted")
    expect(page.locator("#sheet-rules")).not_to_contain_text("forgotten")
    assert hosts.first.get("/cluster/firewall/options")["enable"] == 1
    hosts.first.put("/cluster/firewall/options", enable=0)
    expect(notices).not_to_contain_text("reverted")


@pytest.mark.exhaustive
def test_the_join_and_removal_dialogs_keep_their_checks_in_view(hosts, visitor):
    page = at(visitor, hosts, "beta", "/datacenter/cluster")
    dialog = opened(page, "Join [Cc]luster")
    expect(dialog.locator("footer").get_by_role("button", name="Run preflight checks")).to_be_in_viewport()
    page.close()
    hosts.form()
    page = at(visitor, hosts, "beta", "/nodes/alpha")
    dialog = opened(page, "Remove from cluster")
    expect(dialog.locator("#evacuation .finding").first).to_be_visible()
    expect(dialog.locator(".plan-votes")).to_be_in_viewport(ratio=1)
    assert dialog.locator("#evacuation .findings").evaluate("list => list.scrollHeight <= list.clientHeight")
    expect(dialog.locator(".plan-references li").first).to_be_hidden()
    expect(dialog).to_contain_text("signs out all users")
