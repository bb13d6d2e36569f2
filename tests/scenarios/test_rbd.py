"""Real VMs on a real Ceph pool, on three hosts with real corosync."""

import itertools
import os
import re
import signal

import pytest
from playwright.sync_api import expect

from demo.availability import SOON_S, runs_on, service
from demo.backups import back_up, backups_of, restore, write
from demo.machines import IMAGE, Machine, furnish, lab_of
from demo.visitor import Refused, eventually
from lab import libvirt, processes
from lab.appliances import BACKUP, pack_ova, pack_vma
from lab.ceph import POOL
from lab.power import powered
from tests.browser.actions import at, opened, send
from tests.browser.conftest import browser, visitor
from tests.browser.menus import action
from tests.browser.site import go
from tests.ceph import rbd_settings, running_ceph
from tests.scenarios.conftest import demo_of, form_quietly
from tests.scenarios.office import quicker

__all__ = ["browser", "visitor"]
pytestmark = [pytest.mark.browser, pytest.mark.corosync, pytest.mark.slow, pytest.mark.timeout(400)]

IDS, MIB, SOON_MS = itertools.count(100), 1 << 20, 1000 * SOON_S


@pytest.fixture(scope="module")
def site():
    with (
        demo_of("corosync", 3, hypervisor="libvirt") as hosts,
        powered(lab_of(hosts), hosts.nodes) as power,
        running_ceph(lab_of(hosts).outside_address) as ceph,
    ):
        form_quietly(hosts)
        quicker(hosts)
        furnish(hosts)
        hosts.first.post("/storage", storage="ceph", **rbd_settings(ceph))
        await_storage(hosts)
        yield hosts, ceph, power


@pytest.fixture
def hosts(site):
    return site[0]


@pytest.fixture
def ceph(site):
    return site[1]


@pytest.fixture
def web(hosts):
    """Not created yet. Whatever runs is stopped afterwards."""
    yield Machine(hosts.first, next(IDS))
    for name, node in hosts.nodes.items():
        for vmid in libvirt.machines(lab_of(hosts), name):
            Machine(node, vmid).do("status/stop")


def await_storage(hosts, storage="ceph"):
    for name, node in hosts.nodes.items():
        path = f"/nodes/{name}/storage/{storage}/status"
        eventually(f"{name} has the storage", lambda node=node, path=path: node.get(path)["active"], SOON_S)


def on_ceph(machine, /, **more):
    return machine.create(scsi0=f"ceph:0,import-from={IMAGE},discard=on", **more)


def images_of(ceph, machine):
    return sorted(each for each in ceph.rbd("ls", POOL).decode().split() if f"-{machine.vmid}-" in each)


def content(ceph, machine, key):
    name = machine.config()[key].partition(",")[0].removeprefix("ceph:").rpartition("/")[2]
    return ceph.rbd("export", "--no-progress", f"{POOL}/{name}", "-")


def test_a_running_vm_is_snapshotted_resized_cloned_and_rolled_back(web, ceph):
    on_ceph(web).ask("one")
    web.do("snapshot", snapname="disks")
    web.ask("two")
    web.do("snapshot", snapname="memory", vmstate=1)
    web.done(web.node.put(f"{web.path}/resize", disk="scsi0", size="+4M"))
    assert web.ask("bad") == ("bad", 3) and len(content(ceph, web, "scsi0")) == 8 * MIB
    now, then = (Machine(web.node, next(IDS)) for _ in range(2))
    web.do("clone", newid=now.vmid)
    web.do("clone", newid=then.vmid, snapname="disks")
    web.do("snapshot/memory/rollback")
    assert web.ask() == ("two", 2)
    web.do("snapshot/disks/rollback", start=1)
    for clone in (now, then):
        clone.do("status/start")
    assert [each.ask() for each in (web, now, then)] == [("one", 0), ("bad", 0), ("one", 0)]
    web.do("status/stop")
    web.done(web.node.delete(f"{web.path}?for-good=1"))
    assert images_of(ceph, web) == []


def test_linked_clones_run_on_other_nodes_and_migrate_live(web, hosts, ceph):
    on_ceph(web).ask("base")
    web.do("status/stop")
    web.do("template")
    clone = Machine(hosts["beta"], next(IDS))
    web.do("clone", newid=clone.vmid, target="beta")
    assert eventually("beta has it", clone.config, SOON_S)["scsi0"].startswith(f"ceph:base-{web.vmid}-disk-0/")
    clone.do("status/start")
    assert (clone.ask(), clone.ask("own")) == (("base", 0), ("own", 1))
    moved = clone.migrate(hosts["gamma"])
    # A client that stayed behind would hold the image's lock until Ceph drops it.
    assert ceph.rbd("status", f"{POOL}/vm-{clone.vmid}-disk-0").count(b"watcher=") == 1
    assert moved.ask("moved") == ("moved", 2)


@pytest.mark.exhaustive
def test_a_disk_moves_onto_the_pool_and_back_under_a_running_vm(web, ceph):
    web.create(scsi0=f"local:0,import-from={IMAGE},format=qcow2,discard=on").ask("one")
    web.do("move_disk", disk="scsi0", storage="ceph", delete=1)
    assert web.ask("two") == ("two", 2) and b"two" in content(ceph, web, "scsi0")
    web.node.put(f"{web.path}/config", scsi1="ceph:0.01")
    write(web, "scsi1", "write -q -P 5 0 1M")
    assert content(ceph, web, "scsi1").startswith(b"\5" * MIB)
    web.node.put(f"{web.path}/config", delete="scsi1", force=1)
    web.do("move_disk", disk="scsi0", storage="local", format="qcow2", delete=1)
    web.do("status/stop")
    web.do("status/start")
    assert web.ask() == ("two", 0) and images_of(ceph, web) == []


def test_every_new_qemu_process_gets_the_current_monitors(web, hosts, ceph):
    def move_monitor(port):
        """The one monitor has two ports, which stand for an old and a new address."""
        hosts.first.put("/storage/ceph", monhost=f"{ceph.address}:{port}")
        await_storage(hosts)

    def port_on(node):
        (command,) = (each for each in lab_of(hosts).processes(node).values() if '"driver":"rbd"' in each)
        return int(re.search(r'"port":"(\d+)"', command)[1])

    try:
        move_monitor(6789)
        on_ceph(web).ask("then")
        web.do("snapshot", snapname="then", vmstate=1)
        move_monitor(3300)
        web.do("snapshot/then/rollback")
        assert (port_on("alpha"), web.ask()) == (3300, ("then", 1))
        web.do("status/suspend", todisk=1)
        move_monitor(6789)
        web.do("status/start")
        assert (port_on("alpha"), web.ask()) == (6789, ("then", 1))
        move_monitor(3300)
        moved = web.migrate(hosts["beta"])
        assert (port_on("beta"), moved.ask()) == (3300, ("then", 1))
    finally:
        hosts.first.put("/storage/ceph", monhost=rbd_settings(ceph)["monhost"])


@pytest.mark.exhaustive
def test_a_live_move_that_would_fill_the_pool_is_refused(web, ceph):
    web.create(scsi1="local:16,format=qcow2").ask("one")
    upid = web.node.post(f"{web.path}/move_disk", disk="scsi1", storage="ceph")
    assert "takes its full 16384 MiB" in web.node.task_end(upid)
    assert web.ask() == ("one", 1) and images_of(ceph, web) == [] and "lock" not in web.config()
    web.do("status/stop")
    web.do("move_disk", disk="scsi1", storage="ceph")


@pytest.mark.exhaustive
def test_a_local_disk_migrates_onto_the_pool_with_its_snapshots(web, hosts):
    web.create().ask("then")
    with pytest.raises(Refused, match="Move the disk first"):
        web.migrate(hosts["beta"], targetstorage="ceph")
    web.do("snapshot", snapname="then")
    web.ask("now")
    web.do("status/stop")
    moved = web.migrate(hosts["beta"], targetstorage="ceph")
    moved.do("status/start")
    assert moved.ask() == ("now", 0) and moved.config()["scsi0"].startswith("ceph:")
    moved.do("snapshot/then/rollback", start=1)
    assert moved.ask() == ("then", 0)


def test_backups_are_incremental_and_restore_the_same_bytes(web, ceph):
    on_ceph(web, scsi1="ceph:0.0625").ask("one")
    write(web, "scsi1", "write -q -P 1 0 24M")
    back_up(web)
    write(web, "scsi1", "write -q -P 2 40M 1M")
    second = eventually("a new backup has a name of its own", lambda: back_up(web), SOON_S)
    assert second["written"] <= 8 * MIB and "comparing" not in "".join(web.node.task_log(second["upid"]))
    restore(copy := Machine(web.node, next(IDS)), backups_of(web)[-1], storage="ceph")
    assert content(ceph, copy, "scsi1") == content(ceph, web, "scsi1")
    restored = web.node.get(f"/nodes/alpha/storage/ceph/content/vm-{copy.vmid}-disk-1")
    assert restored["used"] <= 28 * MIB
    copy.do("status/start")
    assert copy.ask() == ("one", 0)


@pytest.mark.exhaustive
def test_an_ova_and_a_vma_backup_arrive_on_the_pool(web, hosts, ceph):
    disk, other = hosts.state / "disk.raw", Machine(web.node, next(IDS))
    disk.write_bytes((os.urandom(5000) + bytes(100_000) + os.urandom(200_000)).ljust(4 * MIB, b"\0"))
    backup = pack_vma({"qemu-server.conf": "scsi0: old:vm-900-disk-0\n"}, {"drive-scsi0": disk}, hosts.state / BACKUP)
    web.node.tool("qmrestore", backup, web.vmid, "--storage", "ceph")
    web.node.tool("qm", "importovf", other.vmid, pack_ova(disk, hosts.state / "web.ova"), "ceph")
    for machine in (web, other):
        assert ceph.rbd("export", f"{POOL}/vm-{machine.vmid}-disk-0", "-") == disk.read_bytes()


@pytest.mark.exhaustive
def test_efi_tpm_and_cloud_init_volumes_on_the_pool_follow_their_vm(web, hosts, ceph):
    volumes = {"efidisk0": "ceph:1,efitype=4m", "tpmstate0": "ceph:1,version=v2.0", "ide2": "ceph:cloudinit"}
    on_ceph(web, bios="ovmf", machine="q35", memory=128, name="on-ceph", **volumes)
    assert b"on-ceph" in content(ceph, web, "ide2")
    web.do("snapshot", snapname="before")
    moved = web.migrate(hosts["beta"])
    moved.do("status/stop")
    moved.do("snapshot/before/rollback")
    moved.do("clone", newid=(clone := Machine(moved.node, next(IDS))).vmid)
    for key in ("efidisk0", "tpmstate0"):
        assert any(state := content(ceph, moved, key)) and content(ceph, clone, key) == state


def test_the_api_reports_the_cluster_and_never_the_key(hosts, ceph):
    alpha = hosts.first
    access = {name: value for name, value in rbd_settings(ceph).items() if name not in ("pool", "content")}
    assert {"name": POOL} in alpha.post("/nodes/beta/scan/ceph", **access)
    assert alpha.post("/nodes/beta/scan/test", **rbd_settings(ceph))["avail"] > 0
    with pytest.raises(Refused, match="denied access"):
        alpha.post("/nodes/beta/scan/test", **rbd_settings(ceph, keyring=ceph.keys["client.files"]))
    assert alpha.get("/cluster/ceph/status")["health"]["status"] == "HEALTH_OK"
    assert POOL in [each["pool_name"] for each in alpha.get("/nodes/alpha/ceph/pool")]
    assert ceph.keys["client.quire"] not in str(alpha.get("/storage"))


@pytest.mark.exhaustive
def test_in_the_browser_a_pool_is_found_tested_added_and_cleaned_up(hosts, ceph, visitor):
    ceph.add_pool("second")
    ceph.rbd("create", "--size", "8M", "second/vm-999-disk-0")
    page = at(visitor, hosts, "alpha", "/datacenter/storage")
    action(page, "Ceph RBD").click()
    form = page.locator("dialog[open]")
    typed = {"storage": "second", "monhost": ceph.address, "username": "quire", "keyring": ceph.keyring()}
    for name, value in typed.items():
        form.locator(f"[name={name}]").fill(value)
    form.get_by_role("button", name="Scan").click()
    form.get_by_role("button", name="second").click()
    form.get_by_role("button", name="Test access").click()
    expect(form.locator(".storage-tested .status-good")).to_have_text(list(hosts.nodes), timeout=SOON_MS)
    send(form)
    await_storage(hosts, "second")
    go(page, f"{hosts.first.url}/datacenter/ceph")
    expect(page.locator("#content")).to_contain_text("osd.0")
    go(page, f"{hosts.first.url}/storage/alpha/second/images")
    expect(page.locator(".table-sheet tbody tr")).to_contain_text("Unreferenced")
    send(opened(page, "Delete"))
    eventually("it is deleted", lambda: not ceph.rbd("ls", "second").strip(), SOON_S)
    page.close()  # it would refresh, and find its storage gone
    hosts.first.delete("/storage/second")


@pytest.mark.exhaustive
def test_calls_and_pages_name_the_storage_while_the_monitors_are_silent(web, hosts, ceph, visitor):
    def answer(path):
        try:
            return str(web.node.get(path))
        except Refused as refused:
            return refused.message

    page = at(visitor, hosts, "alpha", "/datacenter/summary")
    on_ceph(web).ask("one")
    status = "/nodes/alpha/storage/ceph/status"
    paths = [status, "/nodes/alpha/storage/ceph/content", "/cluster/ceph/status", "/nodes/alpha/storage"]
    with ceph.silenced("mon.a"):
        eventually("it is inactive", lambda: not web.node.get(status)["active"], SOON_S)
        answers = list(map(answer, paths))
        for path in ("/storage/alpha/ceph", "/datacenter/storage", "/datacenter/ceph"):
            go(page, hosts.first.url + path)
            expect(page.locator("#content")).to_contain_text("not responding", timeout=SOON_MS)
            expect(page.locator("#content")).to_contain_text("ceph")
        assert web.ask("two") == ("two", 2)
    assert all("not responding" in text for text in answers) and all("ceph" in text for text in answers[1:])
    await_storage(hosts)


def test_the_guest_of_a_frozen_node_writes_nothing_after_its_failover(site, monkeypatch):
    """Last, because the node stays frozen. Its watchdog fails to reset it, so only Ceph protects the disk."""
    hosts, ceph, power = site
    lab, beta, old = power.lab, hosts["beta"], on_ceph(Machine(hosts.first, next(IDS)), scsi1="ceph:0.01")
    old.ask("one")
    beta.post("/cluster/ha/resources", sid=old.vmid)
    eventually("it is protected", lambda: runs_on(beta, old.vmid), SOON_S, pause_s=0.2)
    write(old, "scsi1", "write -q -P 1 0 4k")
    monkeypatch.setattr(power, "off", lambda _node: None)
    frozen = {pid: command for pid, command in lab.processes("alpha").items() if pid != lab.init_pid("alpha")}
    try:
        for pid in frozen:
            processes.send(pid, signal.SIGSTOP)
        name = eventually(
            "it runs elsewhere",
            lambda: service(beta, old.vmid)["node"] != "alpha" and runs_on(beta, old.vmid),
            SOON_S,
            pause_s=0.2,
        )
        new = Machine(hosts[name], old.vmid)
        assert new.ask() == ("one", 0)
        write(new, "scsi1", "write -q -P 2 0 4k")
        for pid, command in frozen.items():  # not the daemon, which would stop the old guest at once
            if "qemu-system" in command or "libvirtd" in command:
                processes.send(pid, signal.SIGCONT)
        for command in ('qemu-io -d ua-scsi1 "write -P 9 0 4k"', "qemu-io -d ua-scsi1 flush"):
            ran = hosts.first.command("virsh", "qemu-monitor-command", f"quire-{old.vmid}", "--hmp", command)
            assert ran.returncode == 0, ran.stderr  # QEMU reports the result only in its log
        assert content(ceph, new, "scsi1").startswith(b"\2" * 4096)
        assert new.ask("two") == ("two", 1)
    finally:
        lab.kill("alpha")
        for pid in (processes.parent(hosts.first.pid), *frozen):
            processes.send(pid, signal.SIGCONT)
