"""Migration and replication on a network of their own, with real corosync, QEMU and containers.

corosync and the API use `mgmt0`. The interface counters of each node show where the data went.
"""

from __future__ import annotations

import contextlib
import hashlib
import itertools
import json
import os
import time

import pytest

from cluster.control.blocking import BlockingClient
from cluster.errors import Forbidden
from demo.containers import Container
from demo.machines import COUNTER, LOCAL, Machine, lab_of
from demo.visitor import Refused, eventually
from lab import libvirt
from lab.kernel import ip, nft
from tests.scenarios.conftest import hosts_with_libvirt
from tests.scenarios.migrations import filtered
from tests.scenarios.replicas import ended, kept, log

pytestmark = [pytest.mark.corosync, pytest.mark.slow, pytest.mark.timeout(400)]

IDS, MIB = itertools.count(100), 1 << 20
PAYLOAD_MIB, RAM_MIB = 16, 40
NETWORK, NETWORK6 = "10.77.1.0/24", "fd77:1::/64"
TUNNEL = "Using the slower tunnel"


@pytest.fixture(scope="module")
def cluster():
    with hosts_with_libvirt(2) as here:
        lab = lab_of(here)
        for name in here.nodes:
            ip("-n", lab.netns(name), "address", "add", f"fd77:1::{lab.number(name)}/64", "dev", "link1", "nodad")
        assert "10.77.1." not in here.first.command("cat", "/etc/corosync/corosync.conf").stdout
        yield here


@pytest.fixture
def hosts(cluster):
    cluster.first.put("/cluster/options", migration=f"secure,network={NETWORK}", delete="replication,bwlimit")
    return cluster


@contextlib.contextmanager
def only_on(hosts, interface, payloads=1):
    def counters():
        links = json.loads(ip("-n", lab_of(hosts).netns("alpha"), "-json", "-stats", "link", "show"))
        return {each["ifname"]: each["stats64"]["rx"]["bytes"] + each["stats64"]["tx"]["bytes"] for each in links}

    before = counters()
    yield
    after = counters()
    used = {name: after[name] - before[name] for name in ("mgmt0", "link0", "link1")}
    print(used)
    assert used.pop(interface) >= payloads * PAYLOAD_MIB * MIB and sum(used.values()) < PAYLOAD_MIB * MIB / 4


@contextlib.contextmanager
def closed(hosts, ports):
    chain = "add chain inet closed input { type filter hook input priority 0; }"
    rule = f"add rule inet closed input tcp dport {{ {ports} }} tcp flags & (syn|ack) == syn reject with tcp reset"
    for name in hosts.nodes:
        nft(lab_of(hosts).netns(name), ["add table inet closed", chain, rule])
    try:
        yield
    finally:
        for name in hosts.nodes:
            nft(lab_of(hosts).netns(name), ["delete table inet closed"])


def raw_disk(hosts, name, vmid):
    (path,) = lab_of(hosts).path(name, f"{LOCAL}/images/{vmid}").glob("*.raw")
    return path


def digest(path):
    return hashlib.sha256(path.read_bytes()).hexdigest()


def with_data(hosts, **more):
    """A stopped VM on alpha, and the digest of its raw disk."""
    settings = {"image": COUNTER, "memory": RAM_MIB, "start": 0, "virtio1": "local:0.03125,format=raw"}
    vm = Machine(hosts.first, next(IDS)).create(**settings, **more)
    with raw_disk(hosts, "alpha", vm.vmid).open("r+b") as disk:
        disk.write(os.urandom(PAYLOAD_MIB * MIB))
    return vm, digest(raw_disk(hosts, "alpha", vm.vmid))


def task_log(guest, call, **more):
    guest.done(upid := guest.node.post(f"{guest.path}/{call}", **more))
    print(text := "\n".join(guest.node.task_log(upid)))
    return text


def test_a_live_migration_uses_the_network_directly_and_through_the_tunnel(hosts):
    (vm, disk), lab = with_data(hosts), lab_of(hosts)
    vm.do("status/start")
    vm.check()
    memory = libvirt.fill_memory(libvirt.machines(lab, "alpha")[vm.vmid], RAM_MIB, PAYLOAD_MIB)
    with only_on(hosts, "link1", 2):
        text = task_log(vm, "migrate", target="beta", online=1)
    assert f"{NETWORK}, from 10.77.1.1 to 10.77.1.2" in text and TUNNEL not in text
    with closed(hosts, "60000-60050"), only_on(hosts, "link1", 2):
        assert TUNNEL in task_log(Machine(hosts["beta"], vm.vmid), "migrate", target="alpha", online=1)
    assert libvirt.memory_digest(libvirt.machines(lab, "alpha")[vm.vmid], RAM_MIB, PAYLOAD_MIB) == memory
    assert vm.check()[1] == 0 and digest(raw_disk(hosts, "alpha", vm.vmid)) == disk
    vm.do("status/stop")


@pytest.mark.exhaustive
def test_a_silent_network_ends_a_live_migration_through_the_tunnel_with_its_cause(hosts):
    vm, disk = with_data(hosts)
    vm.do("status/start")

    def has_data():
        copies = lab_of(hosts).path("beta", f"{LOCAL}/images/{vm.vmid}").glob("*.raw")
        return any(each.stat().st_blocks * 512 >= MIB for each in copies)

    with closed(hosts, "60000-60050"):
        upid = vm.node.post(f"{vm.path}/migrate", target="beta", online=1, bwlimit=1024)
        eventually("the disks are being mirrored", has_data, 120, pause_s=0.2)
        with filtered(hosts, "beta", 'iifname "link1" drop'):
            outcome = vm.node.task_end(upid, 120)
    assert "The transfer to beta at 10.77.1.2 was interrupted: Connection timed out." in outcome
    assert outcome.endswith("still runs on alpha.") and TUNNEL in " ".join(vm.node.task_log(upid))
    assert vm.check()[1] == 0 and digest(raw_disk(hosts, "alpha", vm.vmid)) == disk
    vm.do("status/stop")


@pytest.mark.exhaustive
def test_the_estimate_an_offline_migration_and_its_iso_image_use_the_network(hosts):
    iso = f"{LOCAL}/template/iso/setup.iso"
    lab_of(hosts).path("alpha", iso).parent.mkdir(exist_ok=True)
    lab_of(hosts).path("alpha", iso).write_bytes(content := os.urandom(PAYLOAD_MIB * MIB))
    vm, disk = with_data(hosts, ide2="local:iso/setup.iso,media=cdrom")
    with only_on(hosts, "link1"):
        assert vm.node.get(f"{vm.path}/migrate", target="beta")["plan"]["forecast"]
    with only_on(hosts, "link1", 2):
        assert TUNNEL not in task_log(vm, "migrate", target="beta")
    assert lab_of(hosts).path("beta", iso).read_bytes() == content
    with closed(hosts, "60000-60050"), only_on(hosts, "link1"):
        assert TUNNEL in task_log(Machine(hosts["beta"], vm.vmid), "migrate", target="alpha")
    assert digest(raw_disk(hosts, "alpha", vm.vmid)) == disk


@pytest.mark.exhaustive
def test_a_container_migrates_over_an_ipv6_network_of_one_call(hosts):
    hosts.first.put("/cluster/options", migration="network=10.77.0.0/24")
    box = Container(hosts.first, next(IDS)).make()
    written = box.sh(f"head -c {PAYLOAD_MIB * MIB} /dev/urandom > /data; sha256sum /data")
    with only_on(hosts, "link1"):
        text = box.pct("migrate", "beta", "--restart", "--migration_network", NETWORK6, "--migration_type", "insecure")
    assert "from fd77:1::1 to fd77:1::2" in text and "encrypted anyway" in text and TUNNEL not in text
    box = Container(hosts["beta"], box.vmid)
    assert box.sh("sha256sum /data") == written
    box.do("status/stop")


@pytest.mark.exhaustive
def test_replication_uses_its_own_network_or_the_migration_network(hosts):
    (vm, disk), job = with_data(hosts), "/nodes/alpha/replication/{}-0/schedule_now"
    with only_on(hosts, "link1"):
        vm.node.post("/cluster/replication", id=f"{vm.vmid}-0", target="beta", type="local", schedule="2099-01-01")
        assert "error" not in ended(vm)
    assert [digest(each) for each in kept(hosts, "beta", vm.vmid, "*.raw")] == [disk]

    def run(network):
        vm.node.put("/cluster/options", replication=f"network={network}")
        before = log(vm)
        vm.node.post(job.format(vm.vmid))
        return ended(vm, before)

    assert "beta has no active address in the network 10.77.1.0/31" in run("10.77.1.0/31")["error"]
    with raw_disk(hosts, "alpha", vm.vmid).open("r+b") as file:
        file.write(os.urandom(PAYLOAD_MIB * MIB))
    with only_on(hosts, "link0"):
        assert "error" not in run("10.77.0.0/24")
    assert [digest(each) for each in kept(hosts, "beta", vm.vmid, "*.raw")] == [
        digest(raw_disk(hosts, "alpha", vm.vmid))
    ]


def test_a_node_without_an_address_in_the_network_is_refused(hosts):
    (vm, _), beta = with_data(hosts), lab_of(hosts).netns("beta")
    cause = f"beta has no active address in the network {NETWORK}"
    ip("-n", beta, "address", "delete", "10.77.1.2/24", "dev", "link1")
    try:
        checked = vm.node.get(f"{vm.path}/migrate")
        assert checked["allowed_nodes"] == [] and cause in str(checked["plan"]["nodes"])
        assert cause in str(vm.node.get("/nodes/alpha/maintenance", stopped=1))
        with pytest.raises(Refused, match=cause):
            vm.do("migrate", target="beta")
    finally:
        ip("-n", beta, "address", "add", "10.77.1.2/24", "dev", "link1")
    with pytest.raises(Refused, match="alpha has several addresses"):
        vm.do("migrate", target="beta", migration_network="10.77.0.0/16")
    with pytest.raises(Refused) as refused:
        vm.do("migrate", target="beta", migration_network="10.77.1.0")
    assert [*refused.value.fields] == ["migration_network"] and "lock" not in vm.config()


def test_the_workers_end_with_their_daemon(hosts):
    (vm, disk), lab = with_data(hosts), lab_of(hosts)

    def workers():
        commands = (command for name in hosts.nodes for command in lab.processes(name).values())
        return [each for each in commands if "control.relay" in each or "extents.py" in each]

    upid = vm.node.post(f"{vm.path}/migrate", target="beta", bwlimit=1)
    eventually("both relays and their workers run", lambda: len(workers()) == 4, 60)
    hosts["alpha"].kill()
    eventually("they have ended", lambda: not workers(), 60)
    hosts["alpha"].start_again()
    assert vm.node.task_end(upid) != "OK"
    eventually("it is unlocked", lambda: "lock" not in vm.config(), 60)
    assert digest(raw_disk(hosts, "alpha", vm.vmid)) == disk


def test_only_root_chooses_the_network_of_a_call(hosts):
    vm, _ = with_data(hosts)
    vm.node.post("/access/users", userid="operator@pve")
    vm.node.put("/access/acl", path="/", users="operator@pve", roles="Administrator")
    request = {"method": "guest.migrate", "vmid": vm.vmid, "target": "beta", "user": "operator@pve"}
    with pytest.raises(Forbidden, match="root@pam"):
        BlockingClient(vm.node.socket).call(request | {"network": NETWORK})


def test_the_limit_of_a_request_reaches_every_kind_of_copy(hosts):
    alpha, applied = hosts.first, "Bandwidth limit: 900000 KiB/s."
    vm, box = Machine(alpha, next(IDS)), Container(alpha, next(IDS)).make()
    vm.done(
        upid := alpha.post("/nodes/alpha/qemu", vmid=vm.vmid, virtio0=f"local:0,import-from={COUNTER}", bwlimit=900000)
    )
    assert applied in alpha.task_log(upid)
    box.do("status/stop")
    for guest, call, more in (
        (vm, "clone", {"newid": next(IDS)}),
        (vm, "move_disk", {"disk": "virtio0", "storage": "shared"}),
        (box, "clone", {"newid": next(IDS)}),
        (box, "move_volume", {"volume": "rootfs", "storage": "shared"}),
    ):
        assert applied in task_log(guest, call, bwlimit=900000, **more)


@pytest.mark.exhaustive
def test_moves_clones_and_restores_keep_to_their_limits(hosts):
    """Each copies the payload, which takes a fraction of a second without a limit."""
    (vm, disk), alpha, limit = with_data(hosts), hosts.first, (PAYLOAD_MIB << 10) // 2

    @contextlib.contextmanager
    def limited():
        began_s = time.monotonic()
        yield
        assert time.monotonic() - began_s > 1  # of two seconds; QEMU does not wait after its last chunk

    def restore(guest, **more):
        guest.done(alpha.post("/nodes/alpha/vzdump", vmid=guest.vmid, storage="local"))
        (backup,) = alpha.get("/nodes/alpha/storage/local/content", content="backup", vmid=guest.vmid)
        source = {"ostemplate" if isinstance(guest, Container) else "archive": backup["volid"]}
        restored = type(guest)(alpha, next(IDS))
        with limited():
            restored.done(alpha.post(guest.path.rpartition("/")[0], vmid=restored.vmid, **source, **more))
        return restored

    vm.do("status/start")
    with limited():
        vm.do("move_disk", disk="virtio1", storage="shared", format="qcow2", delete=1, bwlimit=limit)
    vm.do("status/stop")
    alpha.put("/cluster/options", bwlimit=f"clone={limit},restore={limit}")
    with limited():
        vm.do("clone", newid=(clone := next(IDS)), storage="local", format="raw")
    assert disk in map(digest, lab_of(hosts).path("alpha", f"{LOCAL}/images/{clone}").iterdir())
    restore(vm, **{"live-restore": 1}).do("status/stop")

    box = Container(alpha, next(IDS)).make()
    written = box.sh(f"head -c {PAYLOAD_MIB * MIB} /dev/urandom > /data; sha256sum /data")
    with limited():
        box.do("clone", newid=(clone := next(IDS)))
    box.do("status/stop")
    box = restore(Container(alpha, clone), restore=1, start=1)
    assert box.sh("sha256sum /data") == written
    box.do("status/stop")
