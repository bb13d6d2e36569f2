"""Repeated and abandoned replacements, and the recovery of guests, on real daemons with simulated guests."""

import shutil
import signal

import pytest

from cluster.control.status_requests import Status
from cluster.control.store_requests import StoreWrite
from demo.machines import Machine
from demo.partitions import accepts_write
from demo.visitor import Refused, eventually
from lab import processes
from tests.scenarios.conftest import demo_of
from tests.scenarios.evidence import ask, tree_of

pytestmark = [pytest.mark.slow, pytest.mark.timeout(600)]


@pytest.fixture(scope="module")
def cluster():
    with demo_of("loopback", 3, hypervisor="simulated") as cluster:
        cluster.form()
        cluster.first.post(
            "/storage", storage="nas", type="dir", path=cluster.state / "nas", content="images,backup", shared=1
        )
        eventually("the storage", lambda: cluster.first.get("/nodes/gamma/storage/nas/status")["active"], 90)
        yield cluster


def create(node, vmid, **disks):
    guest = Machine(node, vmid)
    guest.done(node.post(f"/nodes/{node.name}/qemu", vmid=vmid, memory=32, **disks or {"scsi0": "local:0.01"}))
    return guest


def back_up(guest):
    guest.done(guest.node.post(f"/nodes/{guest.node.name}/vzdump", vmid=guest.vmid, storage="nas"))


def reinstall(cluster, save_as, restore=""):
    processes.send(cluster["gamma"].pid, signal.SIGTERM)  # a clean exit saves the latest commits
    assert not processes.wait_gone([cluster["gamma"].pid], 90)
    folder, saved = cluster.state / "gamma", cluster.state / save_as
    saved.mkdir()
    for path in [path for each in ("store*", "tls", "*.json", "corosync", "vz") for path in folder.glob(each)]:
        shutil.move(path, saved)
    if restore:
        shutil.copytree(cluster.state / restore, folder, dirs_exist_ok=True)
    cluster["gamma"].start_again()
    eventually("gamma is offline", lambda: len(cluster.first.sign_in().online()) == 2, 90)


def replace(cluster):
    cluster.join("gamma", replace=1, may_warn=True)
    return int(cluster.first.sign_in().get("/cluster/config/nodes")[-1]["nodeid"])


def test_a_recovery_keeps_surviving_disks_and_uses_only_the_guests_own_backups(cluster):
    alpha, _, gamma = cluster.nodes.values()
    mixed = create(gamma, 100, scsi0="local:0.01,backup=0", scsi1="local:0.01", scsi2="nas:0.01", protection=1)
    template, deleted = create(gamma, 101), create(gamma, 102)
    template.do("template")
    unsaved = create(gamma, 105, scsi0="nas:0.01", scsi1="local:0.01,backup=0")
    changed = create(gamma, 106)
    for each in mixed, template, deleted, unsaved, changed:
        back_up(each)
    changed.do("config", scsi0="local:0.01", scsi1="local:0.01")
    deleted.done(gamma.delete(deleted.path))
    create(gamma, 102)
    create(alpha, 103)
    alpha.post("/cluster/replication", id="103-0", type="local", target="gamma", schedule="03:00")
    eventually("a replica", lambda: alpha.get("/nodes/alpha/replication/103-0/status")["last_sync"], 90)
    partial = create(gamma, 104, scsi0="local:0.01", scsi1="local:0.01,replicate=0")
    gamma.post("/cluster/replication", id="104-0", type="local", target="alpha", schedule="03:00")
    eventually("a replica", lambda: gamma.get("/nodes/gamma/replication/104-0/status")["last_sync"], 90)
    shared = mixed.config()["scsi2"].split(",")[0]
    reinstall(cluster, "first")
    replace(cluster)

    assert gamma.get("/nodes/gamma/missing-disks")[0]["surviving"] == [shared]
    assert "on alpha, detach local:104/vm-104-disk-1" in gamma.get("/nodes/gamma/missing-disks")[-3]["partial_replica"]
    partial.do("config", delete="scsi1")
    partial.done(gamma.post("/nodes/gamma/missing-disks/104/recover", target="alpha"))
    archives = {each["vmid"]: each["volid"] for each in gamma.get("/nodes/gamma/storage/nas/content", content="backup")}

    def restore(vmid):
        return gamma.task_end(gamma.post(f"/nodes/gamma/missing-disks/{vmid}/restore", archive=archives[vmid]))

    assert [restore(100), restore(101), restore(106)] == ["WARNINGS: 1", "OK", "WARNINGS: 2"]
    assert "scsi0" not in mixed.config() and mixed.config()["unused0"] == shared
    assert gamma.get(f"/nodes/gamma/storage/nas/content/{shared}")["size"]
    with pytest.raises(Refused, match="of another guest"):
        restore(102)
    with pytest.raises(Refused, match="none of the missing disks"):
        restore(105)
    unsaved.do("config", delete="scsi1")
    deleted.do("config", scsi1="local:0.01")
    assert deleted.config()["scsi0"] != deleted.config()["scsi1"]
    assert [row["vmid"] for row in gamma.get("/nodes/gamma/missing-disks")] == [102]
    eventually("the replica is sent again", lambda: list(cluster.state.glob("gamma/vz/images/*/103/*")), 90)


def test_a_replacement_that_was_interrupted_at_its_end_is_finished(cluster):
    alpha, _, gamma = cluster.nodes.values()
    old = {path: data for path, data in tree_of(alpha).items() if path.startswith("nodes/gamma/pve-ssl")}
    reinstall(cluster, "interrupted")
    replace(cluster)
    gamma.kill()
    eventually("gamma is offline", lambda: len(alpha.online()) == 2 and accepts_write(alpha), 90)
    for path, data in old.items():
        ask(alpha, StoreWrite(path, data))
    (marker := cluster.state / "gamma/replacing").touch()
    gamma.start_again()
    eventually("a new key", lambda: not old.items() & tree_of(alpha).items() and not marker.exists(), 90)
    resumed, _ = gamma.sign_in().get("/nodes/gamma/tasks", typefilter="clusterjoin", source="all", limit=2)
    assert "have all of their local volumes" in str(gamma.task_log(resumed["upid"])[:3])


def test_no_earlier_installation_returns_or_starts_a_guest(cluster):
    alpha, _, gamma = cluster.nodes.values()
    guest = create(gamma.sign_in(), 110)
    reinstall(cluster, "old")
    first_id = replace(cluster)
    address = alpha.get("/cluster/config/nodes")[-1]["ring0_addr"]
    reinstall(cluster, "newer")
    alpha.post("/cluster/config/nodes/gamma/retire", address=address, link0=address)
    with pytest.raises(Refused, match="replacement of gamma is unfinished"):
        alpha.sign_in().post("/cluster/config/nodes/gamma", link0=address)
    assert "can still be undone" in alpha.get("/cluster/config/nodes/beta/rename", name="gamma")["obstacle"]
    alpha.tool("pvecm", "undo", "removal", "gamma")
    assert replace(cluster) == first_id + 1

    reinstall(cluster, "newest", restore="old")
    assert "gamma was removed" in ask(gamma, Status())["cluster"]["problem"]
    alpha.tool("pvecm", "delnode", "gamma")
    ask(alpha, StoreWrite("priv/removed/damaged/stone.json", b"{"))
    with pytest.raises(Refused, match=f"A replaced installation had the node ID {first_id}"):
        alpha.sign_in().post("/cluster/config/nodes/delta", link0=address, nodeid=first_id)
    eventually("the keys are rotated", lambda: alpha.tool("pvecm", "rotate-keys"), 90)
    reinstall(cluster, "notified", restore="old")
    assert "An unknown certificate" in gamma.task_end(gamma.post(f"{guest.path}/status/start"))
    assert "cannot return" in alpha.pvecm("undo", "removal", "gamma").stderr
