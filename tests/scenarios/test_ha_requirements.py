"""HA considers a VM's pending changes, and does not stop a VM that it cannot relocate. The guests are simulated."""

import pytest

from demo.machines import Machine
from demo.visitor import eventually
from tests.scenarios.conftest import demo_of

pytestmark = [pytest.mark.slow, pytest.mark.timeout(300)]


@pytest.fixture(scope="module")
def cluster():
    with demo_of("loopback", 3, hypervisor="simulated") as cluster:
        cluster.form()
        yield cluster


@pytest.fixture
def alpha(cluster):
    return cluster.first


def protected(node, vmid, **settings):
    vm = Machine(node, vmid)
    upid = node.post("/nodes/alpha/qemu", vmid=vmid, memory=32, start=1, hotplug=0, **settings)
    assert node.task_end(upid).startswith(("OK", "WARNINGS"))
    node.post("/cluster/ha/resources", sid=f"vm:{vmid}")
    eventually("HA manages the VM", lambda: prediction(vm), 60)
    return vm


def prediction(vm):
    rows = vm.node.get("/cluster/ha/what-if", off="alpha")
    return next((str(row) for row in rows if row["sid"] == f"vm:{vm.vmid}"), "")


@pytest.mark.parametrize(
    ("vmid", "disk", "named"), [(100, "local:0.01", "vm-100-disk-0"), (101, "/dev/null", "/dev/null")]
)
def test_a_pending_local_disk_prevents_a_failover(alpha, vmid, disk, named):
    vm = protected(alpha, vmid)
    vm.do("config", sata1=disk)
    assert named in prediction(vm)


def test_a_vm_with_a_host_device_keeps_running_and_can_fail_over_once_its_removal_is_pending(alpha):
    vm, free = protected(alpha, 102, usb0="host=1234:5678"), protected(alpha, 103)
    for each in vm, free:
        alpha.post(f"/cluster/ha/resources/vm:{each.vmid}/relocate", node="beta")
    (task,) = eventually("an attempt", lambda: alpha.get("/nodes/alpha/tasks", vmid=102, typefilter="qmshutdown"), 60)
    assert "usb0" in task["status"] and vm.state() == "running" and "usb0" in prediction(vm)
    eventually("the other VM has moved", lambda: alpha.get("/nodes/beta/qemu/103/status/current"), 60)
    vm.do("config", delete="usb0")
    assert "usb0" not in prediction(vm)


def test_a_replicated_vm_fails_over_despite_a_pending_disk(alpha):
    vm = protected(alpha, 104, scsi0="local:0.01")
    alpha.post("/cluster/replication", id="104-0", type="local", target="beta", schedule="03:00")
    eventually("a replica", lambda: "'target': 'beta'" in prediction(vm), 90)
    vm.do("config", sata1="local:0.01")
    assert "'target': 'beta'" in prediction(vm)


def test_the_migration_check_and_bulk_migration_know_what_ha_requires(alpha, tmp_path):
    vm = protected(alpha, 105)
    (share := tmp_path / "missing-share").mkdir()
    alpha.post("/cluster/mapping/dir", id="share", map=[f"node=alpha,path={tmp_path}", f"node=beta,path={share}"])
    vm.do("config", virtiofs0="share")
    share.rmdir()
    eventually("a blocker", lambda: "/missing-share" in str(alpha.get(f"{vm.path}/migrate", target="beta")), 30)
    assert alpha.task_end(alpha.post("/nodes/alpha/migrateall", target="beta", vms="105")) != "OK"
    assert vm.state() == "running"


@pytest.mark.parametrize(("vmid", "key", "prefix"), [(106, "hookscript", ""), (107, "cicustom", "user=")])
def test_only_a_node_with_the_snippet_is_a_target(alpha, tmp_path, vmid, key, prefix):
    add_storage(alpha, key, tmp_path / "snippets", nodes="alpha", content="snippets")
    add_storage(alpha, f"nas{vmid}", tmp_path / "nas", shared=1, content="images")
    (script := tmp_path / "snippets/snippets/own").parent.mkdir(exist_ok=True)
    script.write_text("#!/bin/sh\n")
    script.chmod(0o755)
    vm = protected(alpha, vmid, ide2=f"nas{vmid}:cloudinit", **{key: f"{prefix}{key}:snippets/own"})
    eventually("no target", lambda: "snippets/own" in prediction(vm), 30)
    alpha.put(f"/storage/{key}", nodes="alpha,gamma")
    eventually("gamma is the target", lambda: "'target': 'gamma'" in prediction(vm), 30)


def add_storage(node, name, path, **options):
    path.mkdir(exist_ok=True)
    node.post("/storage", storage=name, type="dir", path=path, **options)
    eventually("the storage is active", lambda: node.get(f"/nodes/{node.name}/storage/{name}/status")["active"], 40)


def test_a_failover_does_without_isos_unused_disks_and_the_hibernation_state(cluster, alpha, tmp_path):
    gamma = cluster["gamma"]
    add_storage(gamma, "own", tmp_path, shared=1, nodes="gamma", content="images,iso")
    (tmp_path / "template/iso").mkdir(parents=True, exist_ok=True)
    (tmp_path / "template/iso/a.iso").write_bytes(bytes(2048))
    vm, iso = Machine(gamma, 108), "own:iso/a.iso,media=cdrom"
    vm.done(gamma.post("/nodes/gamma/qemu", vmid=108, memory=32, hotplug=0, scsi0="own:0.01", ide2=iso))
    vm.do("config", delete="scsi0")
    vm.do("status/start")
    vm.do("config", sata2=iso)
    vm.do("status/suspend", todisk=1, statestorage="own")
    alpha.post("/cluster/ha/resources", sid="vm:108", state="stopped")
    eventually("a target", lambda: alpha.get("/cluster/ha/what-if", off="gamma")[0]["target"], 30)
    gamma.kill()
    eventually("confirmed", lambda: [alpha.post("/cluster/ha/nodes/gamma/is-off", confirm="gamma")], 90)

    def recovery():
        tasks = alpha.get("/cluster/tasks")
        return next((each for each in tasks if each["id"] == "108" and each["node"] != "gamma"), None)

    task = eventually("the VM is recovered", recovery, 90)
    vm = Machine(cluster[task["node"]], 108)
    assert vm.node.task_end(task["upid"]) == "WARNINGS: 3"
    vm.do("status/start")
    assert vm.state() == "running" and not {"vmstate", "lock"} & vm.config().keys() and "unused0" in vm.config()
