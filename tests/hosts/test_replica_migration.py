"""Migration over a ZFS replica, and the reversal of its job, between two hosts."""

import re

import pytest

from tests.hosts import storages
from tests.hosts.lab import in_parallel
from tests.hosts.node import Node, wait_for
from tests.hosts.storages import IMAGE, SMALL_VM, TEMPLATE, ask

MIB = 1 << 20
DATA, REPLICA = "tank/vm-100-disk-1", "tank/replica_vm-100-disk-1"


@pytest.fixture(scope="module")
def nodes(shared_lab):
    pair = shared_lab.cluster(2)
    for prepare in (storages.add_guest_files, storages.add_zfs, Node.set_clock):
        in_parallel(prepare, pair)
    return pair


def synced(node, vmid):
    """Waits for the first sync from this node, and returns the bytes that it has sent."""
    path = f"/nodes/{node.name}/replication/{vmid}-0/status"
    wait_for("the job has run", lambda: (status := node.api.get(path))["last_try"] and "pid" not in status)
    assert "error" not in (status := node.api.get(path)), status
    return status["sent"]


def begin(source, target, guest, **options):
    in_parallel(Node.set_clock, (source, target))
    return source.api.post(f"/nodes/{source.name}/{guest}/migrate", target=target.name, **options)


def sent(source, upid):
    print(log := source.finish(upid))
    return float(re.search(r"Sent (\S+) MiB to the replica", log)[1]) * MIB


def digest(node):
    return node.run("md5sum", f"/dev/zvol/{DATA}")


def overwrite(node, dataset, mib):
    node.shell(f"udevadm settle; dd if=/dev/urandom of=/dev/zvol/{dataset} bs=1M count={mib} conv=fsync,nocreat")


def test_a_vm_migrates_and_fails_over_incrementally(nodes):
    alpha, beta = nodes
    alpha.task("/qemu", vmid=100, virtio0=f"tank:0,import-from={IMAGE}", virtio1="tank:0.0078125", **SMALL_VM)
    overwrite(alpha, DATA, 8)
    model = digest(alpha)
    alpha.run("zfs", "set", "sync=always", DATA)
    alpha.task("/qemu/100/status/start")
    alpha.api.post("/cluster/replication", id="100-0", type="local", target="beta", schedule="2099-01-01")
    assert synced(alpha, 100) > 8 * MIB
    ask(alpha, 100, "before")
    overwrite(beta, REPLICA, 1)

    upid = begin(alpha, beta, "qemu/100", online=1)
    wait_for("the sync has its snapshot", lambda: "(zfs send)" in str(alpha.api.get(f"/nodes/alpha/tasks/{upid}/log")))
    ask(alpha, 100, "mirrored")
    assert sent(alpha, upid) < MIB and synced(beta, 100) < MIB
    assert ask(beta, 100) == "mirrored" and digest(beta) == model
    assert "always" in beta.run("zfs", "get", "sync", DATA) and "standard" in alpha.run("zfs", "get", "sync", REPLICA)

    ask(beta, 100, "lost")
    beta.task("/qemu/100/status/stop")
    overwrite(beta, DATA, 1)
    alpha.run("mv", "/etc/pve/nodes/beta/qemu-server/100.conf", "/etc/pve/nodes/alpha/qemu-server/")
    alpha.task("/qemu/100/status/start")
    assert ask(alpha, 100) == "mirrored" and digest(alpha) == model
    assert synced(alpha, 100) < MIB and beta.run("md5sum", f"/dev/zvol/{REPLICA}")[:32] == model[:32]

    alpha.task("/qemu/100/status/stop")
    overwrite(beta, REPLICA, 1)
    beta.shell(f"name=$(zfs list -H -t snapshot -o name {REPLICA}); zfs destroy $name; zfs snapshot $name")
    assert sent(alpha, begin(alpha, beta, "qemu/100")) >= 8 * MIB and digest(beta) == model
    assert synced(beta, 100) < MIB

    beta.api.delete("/cluster/replication/100-0")
    wait_for(
        "nothing is left", lambda: "vm-100" not in alpha.run("zfs", "list") + beta.run("zfs", "list", "-t", "snap")
    )


def test_a_vm_with_snapshots_migrates_live_and_has_them_after_a_failover(nodes):
    alpha, beta = nodes
    path, disk = "/qemu/107", "tank/vm-107-disk-1"
    devices = {"virtio0": f"tank:0,import-from={IMAGE}", "tpmstate0": "tank:1,version=v2.0"}
    alpha.task("/qemu", vmid=107, **devices, **SMALL_VM)
    alpha.task(f"{path}/status/start")
    ask(alpha, 107, "first")
    alpha.task(f"{path}/snapshot", snapname="first", vmstate=1)
    alpha.api.post("/cluster/replication", id="107-0", type="local", target="beta", schedule="2099-01-01")
    synced(alpha, 107)
    ask(alpha, 107, "second")
    alpha.task(f"{path}/snapshot", snapname="second")
    ask(alpha, 107, "current")

    log = alpha.finish(begin(alpha, beta, "qemu/107", online=1))
    assert "snapshot second" in log and "full transfer (zfs send)" not in log, log
    assert synced(beta, 107) < MIB and ask(beta, 107) == "current"

    beta.task(f"{path}/snapshot", snapname="late")
    beta.task(f"{path}/status/stop")
    alpha.run("mv", "/etc/pve/nodes/beta/qemu-server/107.conf", "/etc/pve/nodes/alpha/qemu-server/")
    alpha.task(f"{path}/status/start")
    assert [each["name"] for each in alpha.api.get(f"/nodes/alpha{path}/snapshot")] == ["first", "second", "current"]
    assert synced(alpha, 107) < MIB and not re.search(r"vm-107\S*stale", beta.run("zfs", "list"))
    alpha.task(f"{path}/snapshot/second/rollback", start=1)
    assert ask(alpha, 107) == "second"
    alpha.finish(alpha.api.delete(f"/nodes/alpha{path}/snapshot/second"))
    alpha.task(f"{path}/snapshot/first/rollback")
    assert ask(alpha, 107) == "first"

    log = alpha.finish(begin(alpha, beta, "qemu/107", online=1))
    assert "since snapshot first" in log and ask(beta, 107) == "first", log
    assert "@first" in beta.run("zfs", "list", "-t", "snapshot", disk)
    beta.task(f"{path}/status/stop")


def test_a_container_migrates_there_and_back_incrementally(nodes):
    alpha, beta = nodes
    alpha.task("/lxc", vmid=101, ostemplate=TEMPLATE, rootfs="tank:0.125", start=1)
    alpha.run("dd", "if=/dev/urandom", "of=/tank/subvol-101-disk-0/data", "bs=1M", "count=4")
    model = alpha.run("md5sum", "/tank/subvol-101-disk-0/data")
    alpha.api.post("/cluster/replication", id="101-0", type="local", target="beta", schedule="2099-01-01")
    assert synced(alpha, 101) > 4 * MIB
    for source, target in ((alpha, beta), (beta, alpha)):
        source.run("touch", f"/tank/subvol-101-disk-0/root/{source.name}")
        assert sent(source, begin(source, target, "lxc/101", restart=1, timeout=30)) < MIB
        assert synced(target, 101) < MIB
    assert alpha.run("pct", "exec", "101", "--", "ls", "/root").split() == ["alpha", "beta"]
    assert alpha.run("md5sum", "/tank/subvol-101-disk-0/data") == model
    assert "128M" in alpha.run("zfs", "get", "refquota", "tank/subvol-101-disk-0")


def replicated_vm(node, vmid, mark=""):
    """Creates a stopped VM with a replica on beta, and returns its volume. `mark` is in a block that udev ignores."""
    node.task("/qemu", vmid=vmid, virtio0="tank:0.0078125", **SMALL_VM)
    overwrite(node, f"tank/vm-{vmid}-disk-0", 8)
    node.shell(f"printf '{mark}' | dd bs=1M seek=5 of=/dev/zvol/tank/vm-{vmid}-disk-0 conv=fsync,nocreat")
    node.api.post("/cluster/replication", id=f"{vmid}-0", type="local", target="beta", schedule="2099-01-01")
    synced(node, vmid)
    return f"vm-{vmid}-disk-0"


def checksum(node, name):
    return node.shell(f"udevadm settle; md5sum </dev/zvol/tank/{name}")


def test_a_disabled_job_keeps_the_failed_nodes_volume_through_a_failback(nodes):
    alpha, beta = nodes
    name = replicated_vm(alpha, 102)
    overwrite(alpha, f"tank/{name}", 1)
    unsynced = checksum(alpha, name)
    alpha.api.put("/cluster/replication/102-0", disable=1)
    beta.run("mv", "/etc/pve/nodes/alpha/qemu-server/102.conf", "/etc/pve/nodes/beta/qemu-server/")
    beta.task("/qemu/102/status/start")
    beta.task("/qemu/102/status/stop")
    wait_for("the volume is set aside", lambda: f"{name}-stale-0" in alpha.run("zfs", "list"))
    beta.finish(begin(beta, alpha, "qemu/102"))
    assert checksum(alpha, f"{name}-stale-0") == unsynced


@pytest.mark.parametrize(("vmid", "found_by"), [(103, "migration"), (105, "scrub")])
def test_a_damaged_replica_is_sent_in_full(nodes, vmid, found_by):
    alpha, beta = nodes
    name = replicated_vm(alpha, vmid, mark=f"damage-block-{vmid}")
    model = checksum(alpha, name)
    beta.shell(f"""
        zpool sync tank
        for device in $(zpool list -HPv tank | grep -o '/dev/[^[:space:]]*'); do
            blockdev --flushbufs $device
            for at in $(tr '\\0' '\\n' <$device | LC_ALL=C grep -Fabo -m1 damage-block-{vmid} | cut -d: -f1); do
                printf rotten | dd of=$device bs=1 seek=$at conv=fsync,nocreat
            done
        done
    """)
    if found_by == "scrub":
        beta.run("zpool", "scrub", "-w", "tank")
        alpha.run("pvesr", "update", f"{vmid}-0", "--skip_verify", "1")
    assert (f"replica_{name}" in beta.run("zpool", "status", "-v", "tank")) == (found_by == "scrub")
    log = alpha.finish(begin(alpha, beta, f"qemu/{vmid}"), "OK" if found_by == "scrub" else "WARNINGS: 1")
    assert "full transfer" in log and ("Input/output error" in log) == (found_by == "migration"), log
    assert checksum(beta, name) == model


def test_a_container_fails_over_twice_although_the_reversed_job_never_synced(nodes):
    alpha, beta = nodes
    name = "subvol-106-disk-0"
    alpha.task("/lxc", vmid=106, ostemplate=TEMPLATE, rootfs="tank:0.125")
    alpha.shell(f"zfs set sync=always tank/{name}; echo kept >/tank/{name}/root/note")
    alpha.api.post("/cluster/replication", id="106-0", type="local", target="beta", schedule="2099-01-01")
    synced(alpha, 106)
    alpha.api.put("/cluster/options", replication="network=10.99.0.0/24")  # fails the job: no node has an address there
    sent(alpha, begin(alpha, beta, "lxc/106"))
    for lost, node in ((beta, alpha), (alpha, beta)):
        wait_for("the volume is demoted", lambda node=node: f"replica_{name}" in node.run("zfs", "list"))
        node.run("mv", f"/etc/pve/nodes/{lost.name}/lxc/106.conf", f"/etc/pve/nodes/{node.name}/lxc/")
        if node is beta:
            wait_for("the volume is restored", lambda: "former disk" in beta.run("journalctl", "-u", "quire-node"))
        node.task("/lxc/106/status/start")
        assert node.run("pct", "exec", "106", "--", "cat", "/root/note").strip() == "kept"
        assert node.run("zfs", "list", "-Ho", "refquota,sync", f"tank/{name}").split() == ["128M", "always"]
        node.task("/lxc/106/status/stop")
    alpha.api.put("/cluster/options", delete="replication")


def test_a_lent_volume_becomes_the_replica_again_although_it_has_a_clone(nodes):
    _, beta = nodes
    with storages.driver_of(beta, "tank") as zfs:
        name = f"vm-{zfs.new_guest()}-disk-0"
        beta.shell(f"""
            zfs create -s -V 8M tank/replica_{name}; zfs snapshot tank/replica_{name}@test
            zfs clone tank/replica_{name}@test tank/recovery-test; zfs snapshot tank/replica_{name}@__replica_a__
        """)
        for _ in range(2):
            zfs("activate_replica", name=name, generation="a", size=8 * MIB)
            assert zfs("demote", name=name, after="lending") == ""


def test_the_reversed_job_recovers_from_a_large_block_mismatch(nodes):
    alpha, beta = nodes
    alpha.task("/lxc", vmid=104, ostemplate=TEMPLATE, rootfs="tank:0.125")
    alpha.shell("""
        zfs set recordsize=1M tank/subvol-104-disk-0; cd /tank/subvol-104-disk-0
        head -c 2M /dev/urandom >large; zpool sync tank; rm large; zpool sync tank
    """)
    alpha.api.post("/cluster/replication", id="104-0", type="local", target="beta", schedule="2099-01-01")
    synced(alpha, 104)
    sent(alpha, begin(alpha, beta, "lxc/104"))
    job = "/nodes/beta/replication/104-0"
    wait_for("the first run has ended", lambda: beta.api.get(f"{job}/status")["last_try"])
    beta.api.post(f"{job}/schedule_now")
    wait_for("the job has synced", lambda: not beta.api.get(f"{job}/status")["fail_count"])
