"""A machine's life in a real Chromium, on real libvirt in two hosts: done on alpha's pages, watched on beta's."""

from __future__ import annotations

import os
import re
from collections.abc import Iterator
from pathlib import Path
from urllib.parse import parse_qs, urlsplit

import pytest
from playwright.sync_api import Locator, Page, Route, expect

from demo import pages
from demo.machines import COUNTER, LOCAL, Machine, lab_of, virt_install
from demo.visitor import Visit, eventually
from lab import guest
from tests.browser.actions import at, opened, opened_by, send
from tests.browser.conftest import Visitor
from tests.browser.menus import create_item
from tests.browser.site import go
from tests.scenarios.conftest import hosts_with_libvirt

pytestmark = [pytest.mark.browser, pytest.mark.corosync, pytest.mark.slow, pytest.mark.timeout(400)]

SOON_S = 60.0


@pytest.fixture(scope="module")
def hosts() -> Iterator[Visit]:
    with hosts_with_libvirt(2) as here:
        yield here


def answers(console: Page, line: str, answer: str) -> None:
    expect(console.get_by_role("status")).to_have_text("Connected")
    console.get_by_label("Terminal input").press_sequentially(f"{line}\n")
    expect(console.locator(".xterm-rows > div", has_text="disk=").last).to_contain_text(answer)


def test_from_an_image_to_a_machine_that_is_broken_mended_cloned_removed_and_brought_back(
    hosts: Visit, visitor: Visitor, tmp_path: Path
) -> None:
    page, other = (at(visitor, hosts, node, "/datacenter/images") for node in ("alpha", "beta"))
    alpha, beta = hosts["alpha"].url, hosts["beta"].url
    dialog = opened(page, "Upload")
    dialog.get_by_label("File").set_input_files(guest.build(tmp_path / "my notes.img"))
    dialog.get_by_label("Storage").select_option("beta/local")
    send(dialog)
    expect(other.locator("#shown")).to_contain_text("my_notes.raw")

    dialog = opened_by(create_item(go(page, f"{alpha}/datacenter/machines"), "Create VM"))
    dialog.get_by_label("Name").fill("web")
    dialog.get_by_label("Image", exact=True).select_option(label="my_notes.raw")
    dialog.get_by_label("Memory (MiB)").fill("32")
    dialog.get_by_label("Disk size").fill("1")
    dialog.get_by_label("Node", exact=True).select_option("alpha")
    send(dialog)
    watched = other.locator("#tree-machines-alpha")
    expect(watched.locator('[data-vmid="100"]')).to_contain_text("Running")

    Machine(hosts["alpha"], 100).ask()  # it has booted
    console = other.context.new_page()
    console.goto(f"{beta}/consoles/100/text")
    answers(console, "good", "disk=good lines=1")
    screen = go(other, f"{beta}/machines/100").get_by_alt_text("Screenshot of the console")
    expect(screen).to_have_js_property("naturalWidth", 720)

    go(other, f"{beta}/machines/100/snapshots")
    dialog = opened(go(page, f"{alpha}/machines/100/snapshots"), "Take snapshot")
    dialog.get_by_label("Name").fill("whole")
    dialog.get_by_label("Include RAM").check()
    send(dialog)
    expect(other.get_by_role("button", name=re.compile("^Roll back.*whole"))).to_be_visible()
    answers(console, "broken", "disk=broken lines=2")
    send(opened(page, "Roll back"))
    expect(other.locator("#task-list tr", has_text="Roll Back").first).to_contain_text("OK")
    answers(console, "", "disk=good lines=1")

    send(opened(page, "Clone"))
    clone = watched.locator('[data-vmid="101"]')
    expect(clone).to_contain_text("Stopped")
    go(other, f"{beta}/machines/101")
    send(opened(go(page, f"{alpha}/machines/101"), "Delete"))
    expect(other).to_have_url(f"{beta}/datacenter/machines")
    expect(watched.locator("[data-vmid]")).to_have_count(1)
    send(opened(go(page, f"{alpha}/datacenter/machines/removed"), "Restore"))
    expect(clone).to_contain_text("Stopped")
    other.get_by_role("button", name="Actions for web-2 (101)").click()
    other.locator("#context-menu").get_by_role("button", name="Start").click()
    expect(clone).to_contain_text("Running")
    assert Machine(hosts["alpha"], 101).ask() == ("good", 0)


@pytest.mark.exhaustive
def test_an_upload_that_broke_off_goes_on_where_it_stopped(hosts: Visit, visitor: Visitor, tmp_path: Path) -> None:
    page, disc, offsets = at(visitor, hosts, "alpha", "/datacenter/images"), tmp_path / "Установка.iso", []
    disc.write_bytes(os.urandom(9 << 20))

    def breaks(route: Route) -> None:
        route.abort()

    def begin() -> Locator:
        dialog = opened(page, "Upload")
        dialog.get_by_label("File").set_input_files(disc)
        dialog.get_by_label("Storage").select_option("alpha/local")
        dialog.locator("[type=submit]:enabled").press("Enter")
        return dialog

    third = (64 << 10) + (8 << 20)
    page.route(re.compile(f"offset={third}"), breaks)
    expect(begin()).to_contain_text("The node is not responding")
    go(page, page.url).unroute_all()
    page.on("request", lambda request: offsets.extend(parse_qs(urlsplit(request.url).query).get("offset", ())))
    begin()
    expect(page.locator("#shown")).to_contain_text(disc.name)
    assert offsets == ["0", str(third)]
    assert lab_of(hosts).path("alpha", f"{LOCAL}/template/iso/{disc.name}").read_bytes() == disc.read_bytes()
    disc.write_bytes(b"a different disc")
    expect(begin()).to_contain_text("already exists")


@pytest.mark.exhaustive
def test_a_bridge_is_made_under_the_page_s_own_connection_kept_and_removed(hosts: Visit, visitor: Visitor) -> None:
    page, alpha = at(visitor, hosts, "alpha", "/datacenter/networks/interfaces"), hosts["alpha"]

    def apply(dialog: Locator) -> None:
        expect(dialog).to_contain_text("Ready")
        dialog.get_by_role("button", name="Apply").click()
        dialog.get_by_role("button", name="Confirm").click(timeout=90_000)
        expect(dialog).to_contain_text("The change was applied.", timeout=90_000)
        page.keyboard.press("Escape")

    dialog = opened(page, "Create bridge")
    dialog.get_by_label("Port", exact=True).select_option("mgmt0")
    dialog.get_by_role("checkbox", name="beta").uncheck()
    apply(dialog)
    machine = Machine(alpha, 200).create(net0="virtio,bridge=vmbr0")
    dialog = opened(page, "Delete: vmbr0.*")
    expect(dialog).to_contain_text("Refused")
    page.keyboard.press("Escape")
    machine.do("status/stop")
    alpha.put("/nodes/alpha/qemu/200/config", delete="net0")
    apply(opened(page, "Delete: vmbr0.*"))
    expect(page.locator("#sheet-interfaces")).not_to_contain_text("vmbr0")
    eventually("the cluster is whole", lambda: alpha.online() == {"alpha", "beta"}, SOON_S)


@pytest.mark.exhaustive
def test_a_machine_is_dragged_to_another_node_while_its_console_counts_and_that_node_is_emptied(
    hosts: Visit, visitor: Visitor
) -> None:
    for row in hosts.first.get("/cluster/resources", type="vm"):
        Machine(hosts[row["node"]], row["vmid"]).do("status/stop")
    Machine(hosts.first, 300).create(image=COUNTER, name="counter", vga="serial0")
    page = at(visitor, hosts, "alpha", "/nodes/beta")
    console = page.context.new_page()
    console.goto(f"{hosts.first.url}/consoles/300")

    def counts_on(node: str) -> None:
        expect(page.locator(f'#tree-machines-{node} [data-vmid="300"]')).to_contain_text("Running", timeout=90_000)
        count, lost = Machine(hosts[node], 300).check()

        def shown() -> int:
            return int(max(re.findall(r"count=(\w{4});", console.locator(".xterm-rows").inner_text()), default="0"), 16)

        assert lost == 0 and eventually("the console goes on", lambda: shown() > count, SOON_S)
        eventually("no task runs", lambda: all("endtime" in row for row in hosts.first.get("/cluster/tasks")), SOON_S)

    counts_on("alpha")
    go(page, page.url)  # nothing changes under the mouse from here on
    page.locator('#tree-machines-alpha [data-vmid="300"]').drag_to(page.locator("#tree-node-beta"))
    dialog = page.locator("dialog[open]")
    expect(dialog).to_contain_text("Live migration: the VM keeps running. Local disks are migrated too.")
    send(dialog)
    counts_on("beta")

    dialog = opened(page, "Enter maintenance mode")
    expect(dialog).to_contain_text("300 counter → alpha")
    dialog.locator("[type=submit]").click()
    pages.await_task(page, SOON_S)
    counts_on("alpha")
    expect(page.locator("#node-head-beta")).to_contain_text("Maintenance")
    opened(page, "Exit maintenance mode").locator("[type=submit]").click()
    pages.await_task(page, SOON_S)
    counts_on("beta")


@pytest.mark.exhaustive
def test_a_machine_of_libvirt_is_adopted_looked_at_and_given_back(hosts: Visit, visitor: Visitor) -> None:
    virt_install(hosts, "old_web")
    page = at(visitor, hosts, "beta", "/datacenter/machines/foreign")
    dialog = opened(page, "Adopt")
    dialog.get_by_label("ID").fill("400")
    send(dialog)
    expect(page.locator('#tree-machines-alpha [data-vmid="400"]')).to_contain_text("Running")
    page.goto(f"{hosts['beta'].url}/consoles/400")
    expect(page.get_by_role("status")).to_have_text("Connected")
    send(opened(go(page, f"{hosts['beta'].url}/machines/400"), "Release to libvirt"))
    assert eventually("it is libvirt's", lambda: hosts.first.get("/nodes/alpha/foreign-guests"), SOON_S)


@pytest.mark.exhaustive
def test_a_container_is_made_typed_into_given_a_volume_kept_and_moved(hosts: Visit, visitor: Visitor) -> None:
    page, alpha = at(visitor, hosts, "alpha", "/datacenter/machines"), hosts.first
    dialog = opened_by(create_item(page, "Create container"))
    dialog.get_by_label("Hostname").fill("small")
    dialog.get_by_label("Disk size").fill("1")
    dialog.get_by_label("Node", exact=True).select_option("alpha")
    send(dialog)
    expect(page.locator("#tree-machines-alpha").get_by_title("small")).to_contain_text("Running", timeout=90_000)
    (vmid,) = (row["vmid"] for row in alpha.get("/nodes/alpha/lxc"))

    def done(tab: str, button: str, **typed: str) -> None:
        eventually("no task runs", lambda: all("endtime" in row for row in alpha.get("/cluster/tasks")), SOON_S)
        dialog = opened(go(page, f"{alpha.url}/machines/{vmid}{tab}"), button)
        for label, text in typed.items():
            dialog.get_by_label(label).fill(text)
        send(dialog)

    done("/hardware", "Mount point", Path="/srv", size="1")
    expect(page.locator("#shown")).to_contain_text("Pending /srv")
    done("", "Reboot")
    done("/snapshots", "Take snapshot", Name="first")
    expect(page.get_by_role("button", name=re.compile("^Roll back.*first"))).to_be_visible()
    done("", "Migrate")
    expect(page.locator("#tree-machines-beta").get_by_title("small")).to_contain_text("Running", timeout=90_000)
    page.goto(f"{alpha.url}/consoles/{vmid}")
    expect(page.get_by_role("status")).to_have_text("Connected")

    def lists_the_volume() -> bool:
        page.get_by_label("Terminal input").press_sequentially("ls /srv\n")
        return "lost+found" in page.locator(".xterm-rows").inner_text()

    eventually("its shell answers", lists_the_volume, SOON_S, pause_s=0.5)


@pytest.mark.exhaustive
def test_a_firewall_that_cuts_the_browser_off_is_named_before_and_goes_by_itself(
    hosts: Visit, visitor: Visitor
) -> None:
    def is_cut_off() -> bool:
        return page.evaluate("fetch('/api2/json/version').then(() => false, () => true)")

    def add_rule(action: str) -> None:
        dialog = opened(page, "Add rule")
        dialog.get_by_label("Action").select_option(action)
        dialog.get_by_label("Protocol", exact=True).fill("TCP")
        dialog.get_by_label("Destination port").fill("8006")
        send(dialog)

    page = at(visitor, hosts, "alpha", "/datacenter/firewall")
    add_rule("REJECT")
    dialog = opened(page, "Edit")
    dialog.get_by_label("Enabled").check()
    dialog.locator("[type=submit]").click()
    expect(dialog).to_contain_text("could no longer reach alpha. Matches rule 0 of the datacenter.")
    dialog.get_by_label("Apply even if it blocks my connection").check()
    dialog.get_by_label("Confirmation timeout").fill("12")
    dialog.locator("[type=submit]").click()
    eventually("the browser is cut off", is_cut_off, SOON_S)
    eventually("it is let in again", lambda: not is_cut_off(), SOON_S)
    eventually("the trial is over", lambda: hosts.first.get("/cluster/firewall/trials") == [], SOON_S)
    assert "enable" not in hosts.first.get("/cluster/firewall/options")

    go(page, page.url)
    add_rule("ACCEPT")
    dialog = opened(page, "Edit")
    dialog.get_by_label("Enabled").check()
    send(dialog)
    for name in hosts.nodes:
        status = f"/nodes/{name}/firewall/status"
        eventually("it is in force", lambda status=status: hosts.first.get(status)["state"] == "on", SOON_S)
    page.get_by_role("button", name="Confirm").click()
    expect(page.locator("#sheet-trials")).to_be_hidden()
    dialog = opened(page, "Test connection")
    for label, text in {"Source": "alpha", "Destination": "beta", "Destination port": "25"}.items():
        dialog.get_by_label(label, exact=True).fill(text)
    dialog.locator("[type=submit]").click()
    expect(dialog).to_contain_text(re.compile("Blocked by.*the policy applies.*timed out", re.DOTALL))
    hosts.first.put("/cluster/firewall/options", enable=0)
