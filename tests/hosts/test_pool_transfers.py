"""Migration and replication of guests on ZFS and LVM-thin, between two hosts."""

import itertools

import pytest

from tests.hosts import storages
from tests.hosts.lab import in_parallel
from tests.hosts.node import Node, wait_for
from tests.hosts.storages import IMAGE, SMALL_VM, TEMPLATE, ask

IDS = itertools.count(100)


@pytest.fixture(scope="module")
def pair(shared_lab):
    nodes = shared_lab.cluster(2)
    for prepare in (storages.add_guest_files, storages.add_zfs, storages.add_thin_pool):
        in_parallel(prepare, nodes)
    return nodes


@pytest.fixture
def nodes(pair):
    in_parallel(Node.set_clock, pair)  # a busy host's clock falls behind
    return pair


def running_vm(node, storage):
    node.task("/qemu", vmid=(vmid := next(IDS)), virtio0=f"{storage}:0,import-from={IMAGE}", start=1, **SMALL_VM)
    return vmid


def replicate(node, vmid):
    """Runs the guest's job, and returns its log."""

    def log():
        return "\n".join(line["t"] for line in node.api.get(f"{job}/log"))

    job = f"/nodes/{node.name}/replication/{vmid}-0"
    wait_for("no run is active", lambda: "end replication job" in log() and "pid" not in node.api.get(f"{job}/status"))
    before = log()
    node.api.post(f"{job}/schedule_now")
    wait_for("the run has ended", lambda: (text := log()) != before and "end replication job" in text)
    assert "error" not in node.api.get(f"{job}/status"), log()
    return log()


@pytest.mark.parametrize(("source", "target"), [("tank", "tank"), ("tank", "thin"), ("thin", "local")])
def test_a_vm_migrates_with_its_snapshots_and_back_live(nodes, source, target):
    alpha, beta = nodes
    path = f"/qemu/{(vmid := running_vm(alpha, source))}"
    ask(alpha, vmid, "then")
    alpha.task(f"{path}/snapshot", snapname="then")
    ask(alpha, vmid, "now")
    alpha.task(f"{path}/status/stop")
    alpha.task(f"{path}/migrate", target="beta", targetstorage=target)
    beta.task(f"{path}/status/start")
    assert ask(beta, vmid) == "now" and alpha.api.get(f"/nodes/alpha/storage/{source}/content", vmid=vmid) == []
    beta.task(f"{path}/snapshot/then/rollback", start=1)
    beta.finish(beta.api.delete(f"/nodes/beta{path}/snapshot/then"))
    in_parallel(Node.set_clock, nodes)
    beta.task(f"{path}/migrate", target="alpha", online=1, targetstorage=source, **{"with-local-disks": 1})
    assert ask(alpha, vmid) == "then"
    alpha.task(f"{path}/status/stop")


@pytest.mark.parametrize("storage", ["tank", "thin"])
def test_efi_tpm_and_cloud_init_volumes_migrate_live(nodes, storage):
    def content(node, key):
        volume = node.api.get(f"/nodes/{node.name}{path}/config")[key].partition(",")[0].partition(":")[2]
        device = node.api.get(f"/nodes/{node.name}/storage/{storage}/content/{volume}")["path"]
        return node.run("cat", device).replace("\0", "")

    alpha, beta = nodes
    path = f"/qemu/{(vmid := next(IDS))}"
    volumes = {"efidisk0": "1,efitype=4m", "tpmstate0": "1,version=v2.0", "ide2": "cloudinit", "virtio0": "0.004"}
    settings = SMALL_VM | {key: f"{storage}:{value}" for key, value in volumes.items()}
    # Paused, because firmware in a twice emulated VM would take all of the host's time.
    alpha.task("/qemu", vmid=vmid, name="on-a-pool", bios="ovmf", machine="q35", freeze=1, start=1, **settings)
    in_parallel(Node.set_clock, nodes)
    alpha.task(f"{path}/migrate", target="beta", online=1, **{"with-local-disks": 1})
    beta.task(f"{path}/status/stop")
    assert "on-a-pool" in content(beta, "ide2") and "_FVH" in content(beta, "efidisk0") and content(beta, "tpmstate0")
    assert alpha.api.get(f"/nodes/alpha/storage/{storage}/content", vmid=vmid) == []


@pytest.mark.parametrize("storage", ["tank", "thin"])
def test_a_container_migrates_with_its_snapshots(nodes, storage):
    alpha, beta = nodes
    path = f"/lxc/{(vmid := next(IDS))}"
    alpha.task("/lxc", vmid=vmid, ostemplate=TEMPLATE, rootfs=f"{storage}:0.125", start=1)
    alpha.run("pct", "exec", str(vmid), "--", "touch", "/root/then")
    alpha.task(f"{path}/snapshot", snapname="then")
    alpha.run("pct", "exec", str(vmid), "--", "touch", "/root/now")
    alpha.task(f"{path}/migrate", target="beta", restart=1, timeout=5)
    assert beta.run("pct", "exec", str(vmid), "--", "ls", "/root").split() == ["now", "then"]
    beta.task(f"{path}/snapshot/then/rollback", start=1)
    assert beta.run("pct", "exec", str(vmid), "--", "ls", "/root").split() == ["then"]
    beta.task(f"{path}/status/stop")


def snapshots_of(node, dataset):
    listed = node.run("zfs", "list", "-H", "-t", "snapshot", "-s", "createtxg", "-o", "name", dataset).split()
    return [each.partition("@")[2] for each in listed if "@__" not in each]


def test_foreign_zfs_snapshots_and_properties_migrate_or_are_named(nodes):
    alpha, beta = nodes
    path, dataset = f"/qemu/{(vmid := next(IDS))}", f"tank/vm-{vmid}-disk-0"
    alpha.task("/qemu", vmid=vmid, virtio0="tank:0.004")
    alpha.shell(f"zfs set sync=always {dataset}; zfs snapshot {dataset}@autosnap_00:00")
    alpha.task(f"{path}/snapshot", snapname="own")
    alpha.run("zfs", "snapshot", f"{dataset}@manual")
    noted = [f"{dataset}@{each}" for each in ("autosnap_00:00", "manual")]
    alpha.run("zfs", "set", *(f"site:{key}={'x' * 3500}" for key in "ab"), *noted)  # too much for one request
    alpha.task(f"{path}/migrate", target="beta")
    assert beta.run("zfs", "get", "-H", "-o", "value", "site:a,site:b", *noted).split() == ["x" * 3500] * 4
    assert snapshots_of(beta, dataset) == ["autosnap_00:00", "own", "manual"]
    assert "always" in beta.run("zfs", "get", "sync", dataset)
    with pytest.raises(AssertionError, match=r"(?s)WARNINGS: 2.*autosnap_00:00 and manual.*not copied: sync"):
        beta.task(f"{path}/migrate", target="alpha", targetstorage="local")


def test_zfs_replicates_incrementally_and_the_replica_takes_over(nodes):
    alpha, beta = nodes
    vmid = running_vm(alpha, "tank")
    ask(alpha, vmid, "one")
    alpha.api.post("/cluster/replication", id=f"{vmid}-0", type="local", target="beta", schedule="2099-01-01")
    replicate(alpha, vmid)
    ask(alpha, vmid, "two")
    alpha.run("zfs", "set", "sync=always", dataset := f"tank/vm-{vmid}-disk-0")
    beta.run("zfs", "snapshot", f"tank/replica_vm-{vmid}-disk-0@manual")
    assert "incremental transfer (zfs send)" in replicate(alpha, vmid)
    ask(alpha, vmid, "lost")
    alpha.task(f"/qemu/{vmid}/status/stop")
    there = "/etc/pve/nodes/beta/qemu-server"  # by hand, as after its node has died
    beta.shell(f"mkdir -p {there}; mv /etc/pve/nodes/alpha/qemu-server/{vmid}.conf {there}")
    beta.task(f"/qemu/{vmid}/status/start")
    assert ask(beta, vmid) == "two"
    assert snapshots_of(beta, dataset) == ["manual"] and "always" in beta.run("zfs", "get", "sync", dataset)
