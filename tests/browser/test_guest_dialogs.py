"""The guest dialogs' defaults and consequences, on three daemons with a shared directory and simulated guests."""

import re
from collections.abc import Iterator

import pytest
from playwright.sync_api import Locator, Page, expect

from cluster.availability.settings import MAX_WORKERS
from cluster.control.store_requests import StoreWrite
from demo.availability import SOON_S, runs_on
from demo.visitor import Visit, eventually
from tests.browser.actions import at, opened, opened_by, send
from tests.browser.conftest import Visitor
from tests.browser.menus import action, create_item
from tests.browser.site import go
from tests.scenarios.conftest import demo_of
from tests.scenarios.evidence import ask

pytestmark = [pytest.mark.browser, pytest.mark.slow, pytest.mark.timeout(300)]


@pytest.fixture(scope="module")
def hosts(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Visit]:
    with demo_of("loopback", 3) as visit:
        visit.form()
        path = tmp_path_factory.mktemp("nas")
        visit.first.post("/storage", storage="nas", type="dir", path=path, content="images,rootdir,backup", shared=1)

        def is_active() -> bool:
            rows = visit.first.get("/cluster/resources", type="storage")
            return [each["status"] for each in rows] == ["available"] * 6

        eventually("the storages are active", is_active, SOON_S)
        yield visit


def run(hosts: Visit, node: str, path: str, **params: object) -> None:
    assert hosts[node].task_end(hosts[node].post(f"/nodes/{node}/qemu{path}", **params)) == "OK"


def config(hosts: Visit, vmid: int, key: str, node: str = "alpha") -> dict:
    """The VM's config, once it has `key` and no lock."""

    def finished() -> dict | None:
        found = hosts[node].get(f"/nodes/{node}/qemu/{vmid}/config")
        return found if key in found and "lock" not in found else None

    return eventually(f"VM {vmid} has {key}", finished, SOON_S)


def protected_on(hosts: Visit, vmid: int) -> str:
    return eventually("the VM runs under HA", lambda: runs_on(hosts.first, vmid), SOON_S)


def announces(dialog: Locator, text: str) -> None:
    expect(dialog.locator(".consequences li", has_text=text).first).to_be_in_viewport()


def of_disk(page: Page, key: str, name: str) -> Locator:
    return opened_by(action(page.locator("#sheet-hardware tr", has_text=key), name))


def test_bulk_migration_names_the_rule_and_moves_nothing(hosts: Visit, visitor: Visitor) -> None:
    for vmid, node in ((201, "alpha"), (202, "gamma")):
        run(hosts, node, "", vmid=vmid, name=f"web-{vmid - 200}", memory=32, start=1, **{"ha-managed": 1})
        assert protected_on(hosts, vmid) == node
    run(hosts, "gamma", "", vmid=203, name="mail", memory=32, start=1)
    rule = {"type": "resource-affinity", "affinity": "negative", "resources": "vm:201,vm:202"}
    hosts.first.post("/cluster/ha/rules", rule="web-apart", **rule)
    page = at(visitor, hosts, "alpha", "/datacenter/machines")
    for name in ("web-1", "web-2", "mail"):
        page.locator("#content tr", has_text=name).get_by_role("checkbox").click()
    dialog = opened_by(action(page.get_by_role("group", name="Bulk actions"), "Migrate"))
    dialog.get_by_label("Target node").select_option("beta")
    announces(dialog, "web-1 (201): HA rule web-apart separates")
    announces(dialog, "mail (203): Live migration")
    dialog.locator("[type=submit]").click()
    expect(dialog.locator(".form-errors")).to_contain_text("web-apart")
    assert not [each for each in hosts.first.get("/cluster/tasks") if "migrate" in each["type"]]

    unleased = "node=beta&ostype=l26&size=1&memory=32&storage=nas&ha-managed=1&check=1"
    assert "needs the watchdog of beta" in page.request.get(f"{hosts.first.url}/create/vm?{unleased}").text()

    dialog = opened(go(page, f"{hosts.first.url}/nodes/alpha"), "Bulk migrate")
    dialog.get_by_label("Target node").select_option("gamma")
    announces(dialog, "web-1 (201): HA rule web-apart separates")

    dialog = opened(go(page, f"{hosts.first.url}/datacenter/availability/rules"), "Node affinity")
    for label in ("201 web-1", "beta", "Strict"):
        dialog.get_by_role("checkbox", name=label).check()
    announces(dialog, "web-1 (201): Will migrate to beta")
    announces(dialog, "cannot fail over")
    for vmid in (201, 202):
        hosts.first.delete(f"/cluster/ha/resources/vm:{vmid}")


def test_devices_that_tie_an_ha_guest_to_its_node_are_announced(hosts: Visit, visitor: Visitor) -> None:
    run(hosts, "alpha", "", vmid=205, memory=32, scsi0="nas:0.01", **{"ha-managed": 1})
    ask(hosts.first, StoreWrite("nodes/alpha/lxc/206.conf", b"rootfs: nas:206/vm-206-disk-0.raw,size=1G\n"))
    page = at(visitor, hosts, "alpha", "/machines/205/hardware")
    announces(of_disk(page, "scsi0", "Move storage"), "Disk scsi0 is on the local storage local")
    for dialog, expected in (
        ("205/hardware/add-cd-drive?bus=ide&file=local:iso/a.iso", "A failover ejects local:iso/a.iso"),
        ("205/hardware/add-usb?host=1234:5678", "uses the local resource usb0"),
        ("205/hardware/add-hostpci?mapping=gpu", "Mapping pci/gpu has no entry"),
        ("205/hardware/add-nic?model=virtio&bridge=vmbr0", ""),
        ("206/hardware/add-mount?storage=local&size=1&mp=/data", "Disk mp0 is on the local storage local"),
    ):
        text = page.request.get(f"{hosts.first.url}/machines/{dialog}&check=1").text().strip()
        assert expected in text if expected else not text, text
    assert hosts.first.task_end(hosts.first.post("/nodes/alpha/vzdump", vmid=205, storage="nas")) == "OK"
    dialog = opened(go(page, f"{hosts.first.url}/machines/205/backup"), "Restore")
    dialog.get_by_label("Restore as").select_option("over")
    dialog.get_by_label("Storage", exact=True).select_option("local")
    announces(dialog, "cannot fail over. Disk scsi0 is on the local storage local")
    hosts.first.delete("/cluster/ha/resources/vm:205")


def test_changes_elsewhere_name_the_ha_guests_that_lose_failover(hosts: Visit, visitor: Visitor) -> None:
    run(hosts, "alpha", "", vmid=230, name="erp", memory=32, scsi0="nas:0.01", start=1, **{"ha-managed": 1})
    protected_on(hosts, 230)
    lost = "erp (230): After this change, the guest cannot fail over."
    page = at(visitor, hosts, "alpha", "/datacenter/storage")
    dialog = opened_by(action(page.locator("#sheet-storages tr", has_text="nas"), "Edit"))
    dialog.get_by_role("checkbox", name="alpha").check()
    announces(dialog, f"{lost} Storage nas is not available")
    dialog.get_by_role("checkbox", name="beta").check()
    expect(dialog.locator(".consequences li")).to_have_text([re.compile("Used by .*erp")])
    dialog.get_by_role("checkbox", name="Shared").uncheck()
    announces(dialog, f"{lost} Storage nas is no longer shared")
    page.keyboard.press("Escape")

    rule = {"type": "node-affinity", "nodes": "alpha,beta", "strict": 1, "resources": "vm:230"}
    hosts.first.post("/cluster/ha/rules", rule="erp", **rule)
    dialog = opened_by(create_item(page, "Create VM"))
    dialog.get_by_label("Memory").fill("4000000")
    dialog.get_by_label("Node", exact=True).select_option("beta")
    announces(dialog, lost)
    hosts.first.delete("/cluster/ha/rules/erp")
    hosts.first.delete("/cluster/ha/resources/vm:230")


def test_bulk_migration_adds_up_the_memory_from_all_nodes(hosts: Visit, visitor: Visitor) -> None:
    guests = {240: "alpha", 241: "gamma"}
    for vmid, node in guests.items():
        run(hosts, node, "", vmid=vmid, memory=32, start=1)
        memory = hosts[node].get(f"/nodes/{node}/status")["memory"]["total"] * 6 // 10 >> 20
        data = f"name: large-{vmid}\nmemory: {memory}\n".encode()  # a start might find too little free
        ask(hosts.first, StoreWrite(f"nodes/{node}/qemu-server/{vmid}.conf", data))
    page = at(visitor, hosts, "alpha", "/datacenter/machines")
    for vmid in guests:
        page.locator("#content tr", has_text=f"large-{vmid}").filter(has_text="Running").get_by_role("checkbox").click()
    dialog = opened_by(action(page.get_by_role("group", name="Bulk actions"), "Migrate"))
    dialog.get_by_label("Target node").select_option("beta")
    announces(dialog, "Together, the guests need")
    for vmid, node in guests.items():
        run(hosts, node, f"/{vmid}/status/stop")


@pytest.mark.exhaustive
def test_a_partly_refused_series_is_continued(hosts: Visit, visitor: Visitor) -> None:
    hosts.first.put("/cluster/options", **{"next-id": "lower=300,upper=301"})
    page = at(visitor, hosts, "alpha", "/datacenter/machines")
    dialog = opened_by(create_item(page, "Create VM"))
    dialog.get_by_label("Image", exact=True).select_option("")
    for label, text in (("Name", "batch"), ("Number of VMs", "2"), ("Memory (MiB)", "32")):
        dialog.get_by_label(label, exact=True).fill(text)
    dialog.locator("[type=submit]").click()
    expect(dialog.locator(".form-errors")).to_contain_text("Only 1 of 2")
    hosts.first.put("/cluster/options", delete="next-id")
    expect(dialog.get_by_label("Name", exact=True)).to_have_value("batch-2")
    send(dialog)
    named(hosts, "batch-2")
    assert sum("batch" in each["name"] for each in hosts.first.get("/cluster/resources", type="vm")) == 2


@pytest.mark.exhaustive
def test_a_local_disk_is_cloned_from_a_snapshot_and_reassigned(hosts: Visit, visitor: Visitor) -> None:
    run(hosts, "alpha", "", vmid=210, name="build", memory=32, scsi0="local:0.01,format=qcow2")
    run(hosts, "alpha", "/210/snapshot", snapname="clean")
    run(hosts, "alpha", "/210/config", memory=64, scsi1="local:0.01")
    hosts.first.post("/pools", poolid="lab")
    page = at(visitor, hosts, "alpha", "/machines/210/hardware")
    expect(opened(page, "Hard disk").get_by_label("Storage", exact=True)).to_have_value("local")
    page.keyboard.press("Escape")
    expect(of_disk(page, "scsi0", "Move storage").get_by_label("Target storage")).to_have_value("nas")
    page.keyboard.press("Escape")

    dialog = opened(page, "Clone")
    dialog.get_by_label("ID", exact=True).fill("211")
    dialog.get_by_label("Snapshot").select_option("clean")
    dialog.get_by_label("Pool").select_option("lab")
    dialog.get_by_label("Target node").select_option("beta")
    announces(dialog, "does not share the storage local")
    dialog.locator("[type=submit]").click()
    expect(dialog.locator("[data-error-for=target]")).to_contain_text("Node beta does not share")
    dialog.get_by_label("Target node").select_option(label="alpha")
    send(dialog)
    assert int(config(hosts, 211, "scsi0")["memory"]) == 32
    assert [each["vmid"] for each in hosts.first.get("/pools/lab")["members"]] == [211]

    dialog = of_disk(page, "scsi1", "Reassign")
    dialog.get_by_label("Target guest").select_option("211")
    dialog.get_by_label("Add as").select_option("scsi")
    send(dialog)
    assert config(hosts, 211, "scsi1")["scsi1"].startswith("local:211/") and "scsi1" not in config(hosts, 210, "scsi0")


@pytest.mark.exhaustive
def test_a_template_becomes_two_ha_vms_on_another_node(hosts: Visit, visitor: Visitor) -> None:
    run(hosts, "alpha", "", vmid=900, name="gold", memory=48, scsi0="local:0.01", scsi1="local:cloudinit")
    run(hosts, "alpha", "/900/template")
    hosts.first.post("/cluster/backup", id="nightly", schedule="2099-01-01", all=1, storage="nas")
    page = at(visitor, hosts, "beta", "/datacenter/options")
    expect(page.locator("tr", has_text="Max. parallel workers")).to_contain_text(str(MAX_WORKERS))
    dialog = opened_by(create_item(page, "Create VM"))
    dialog.get_by_label("Image", exact=True).select_option(label="gold (template 900)")
    expect(dialog.get_by_label("Memory")).to_have_value("48")
    dialog.get_by_label("Name", exact=True).fill("app")
    dialog.get_by_label("Node", exact=True).select_option("gamma")
    dialog.get_by_label("Number of VMs").fill("2")
    dialog.get_by_label("Enable HA").check()
    announces(dialog, "If gamma fails, the guest fails over to")
    announces(dialog, "Backup job nightly covers the guest")
    send(dialog)
    for name in ("app-1", "app-2"):
        assert protected_on(hosts, vmid := named(hosts, name)["vmid"]) == "gamma"
        hosts.first.delete(f"/cluster/ha/resources/vm:{vmid}")


def named(hosts: Visit, name: str) -> dict:
    def row() -> dict | None:
        return next((each for each in hosts.first.get("/cluster/resources", type="vm") if each["name"] == name), None)

    return eventually(f"{name} exists", row, SOON_S)


@pytest.mark.exhaustive
def test_with_only_the_defaults_a_vm_with_two_disks_fails_over(hosts: Visit, visitor: Visitor) -> None:
    """Last, because it kills a node."""
    page = at(visitor, hosts, "alpha", "/datacenter/machines")
    dialog = opened_by(create_item(page, "Create VM"))
    for label in ("Storage", "Network"):
        expect(dialog.get_by_label(label, exact=True)).to_be_in_viewport()
    label = dialog.get_by_label("Storage").locator(":checked").inner_text()
    free_gib = int(re.fullmatch(r"nas \(shared, (\d+) GiB free\)", label)[1])
    assert free_gib == pytest.approx(hosts.first.get("/nodes/alpha/storage/nas/status")["avail"] >> 30, abs=3)
    dialog.get_by_label("Name", exact=True).fill("shop")
    dialog.get_by_label("Image", exact=True).select_option("")  # the default is a download from the internet
    send(dialog)
    eventually("the VM runs", lambda: named(hosts, "shop")["status"] == "running", SOON_S)
    vmid, victim = (named(hosts, "shop")[key] for key in ("vmid", "node"))
    survivor = next(node for name, node in hosts.nodes.items() if name != victim)
    page.close()

    page = at(visitor, hosts, survivor.name, f"/machines/{vmid}/hardware")
    dialog = opened(page, "Hard disk")
    dialog.get_by_label("Storage", exact=True).select_option("local")
    announces(dialog, "the guest cannot fail over. Disk scsi1 is on the local storage local")
    page.keyboard.press("Escape")
    send(opened(page, "Hard disk"))
    assert config(hosts, vmid, "scsi1", victim)["scsi1"].startswith("nas:")
    dialog = opened(go(page, f"{survivor.url}/machines/{vmid}/availability"), "Enable HA")
    announces(dialog, f"If {victim} fails, the guest fails over to")
    send(dialog)
    assert protected_on(hosts, vmid) == victim

    run(hosts, victim, "", vmid=220, name="legacy", memory=32, scsi0="local:0.01", start=1)
    dialog = opened(go(page, f"{survivor.url}/machines/220/availability"), "Enable HA")
    dialog.get_by_label("Requested state").select_option("stopped")
    announces(dialog, "will be shut down")
    dialog.get_by_label("Requested state").select_option("started")
    announces(dialog, "The guest cannot fail over")
    send(dialog)
    go(page, f"{survivor.url}/datacenter/availability")
    expect(page.locator("#sheet-lamps .stats")).to_contain_text(
        re.compile(r"1 guest cannot fail over\s*legacy \(220\)")
    )

    run(hosts, victim, "", vmid=221, memory=32, start=1)
    hosts[victim].kill()
    target = eventually("the VM fails over", lambda: runs_on(survivor, vmid).replace(victim, ""), SOON_S, pause_s=0.5)
    expect(page.locator("#sheet-guests tr", has_text="shop")).to_contain_text(f"If {target} also fails")
    details = go(page, f"{survivor.url}/machines/220").locator("#guest-details")
    expect(details).to_contain_text(re.compile(rf"Waiting for {victim}, which is offline\s*Disk local:220/"))
    dialog = opened(go(page, f"{survivor.url}/machines/221/availability"), "Enable HA")
    expect(dialog.locator(".consequences li")).to_have_text([re.compile(f"Node {victim} is offline")])
