"""Copies of a real machine and a real container that write all the time, on real corosync.

With LAB_EVERY_KILL more faults strike in the middle of a run. `tests/node/replication/` tries its steps.
"""

from __future__ import annotations

import subprocess
import sys
from collections.abc import Iterator

import pytest

from cluster.storage.worker_calls import ROOT
from demo.containers import Container
from demo.machines import COUNTER, LOCAL, Machine, lab_of
from demo.visitor import Visit, eventually
from lab import faults, guest, libvirt
from tests.cheap import EXHAUSTIVE
from tests.scenarios.conftest import hosts_with_libvirt
from tests.scenarios.replicas import IDS, MIB, SOON_S, copy_now, ended, image, job, kept, log, move_file

pytestmark = [pytest.mark.corosync, pytest.mark.slow, pytest.mark.timeout(400)]

FAULTS = ["alpha daemon", "beta full"]
if EXHAUSTIVE:
    FAULTS += ["beta daemon", "beta network", "alpha libvirtd"]


@pytest.fixture(scope="module")
def hosts() -> Iterator[Visit]:
    with hosts_with_libvirt(3) as here:
        yield here


def pvesr(one: Machine, *words: str) -> str:
    command = ("env", f"PYTHONPATH={ROOT}", sys.executable, "-m", "cluster.cli.pvesr", "--socket", one.node.socket)
    ran = one.node.command(*command, *words, timeout_s=120)
    assert ran.returncode == 0, ran.stderr + ran.stdout
    return str(ran.stdout)


def scribble(hosts: Visit, machine: Machine, pattern: int, length: int) -> None:
    """On its second disk, through QEMU."""
    line = f'qemu-io -d /machine/peripheral/ua-virtio1/virtio-backend "write -P {pattern} 0 {length}"'
    command = ["virsh", "qemu-monitor-command", f"quire-{machine.vmid}", "--hmp", line]
    assert "rror" not in lab_of(hosts).output(machine.node.name, command)


def is_the_same(hosts: Visit, machine: Machine, target: str) -> bool:
    """Of one that is paused or stopped, and so has flushed all."""
    for file in ("disk-0.qcow2", "disk-1.raw"):
        format_, own = file.partition(".")[2], image(hosts, machine.node.name, machine.vmid, file)
        (copy,) = kept(hosts, target, machine.vmid, file)
        compare = ["qemu-img", "compare", "-U", "-f", format_, "-F", format_, own, copy]
        if subprocess.run(compare, check=False, timeout=60).returncode:
            return False
    return True


@pytest.fixture(scope="module")
def web(hosts: Visit) -> Machine:
    machine = Machine(hosts.first, next(IDS)).create(image=COUNTER, virtio1="local:0.0625,format=raw")
    machine.check()
    scribble(hosts, machine, 1, 16 * MIB)
    pvesr(machine, "create-local-job", f"{machine.vmid}-0", "beta", "--schedule", "2099-01-01")
    assert ended(machine)["sent"] >= 16 * MIB
    return machine


def test_a_running_machine_is_copied_byte_for_byte_and_then_only_what_it_wrote(hosts: Visit, web: Machine) -> None:
    scribble(hosts, web, 2, MIB)
    web.do("status/suspend")
    assert MIB <= copy_now(web)["sent"] < 8 * MIB and "comparing" not in log(web)
    assert is_the_same(hosts, web, "beta")
    web.do("status/resume")
    assert pvesr(web, "status").splitlines()[1].split()[:3] == [f"{web.vmid}-0", "Yes", "local/beta"]


@pytest.mark.parametrize("fault", FAULTS)
def test_a_fault_in_the_middle_leaves_the_last_copy_and_the_machine_whole(
    hosts: Visit, web: Machine, fault: str
) -> None:
    (name, what), lab, settings = fault.split(), lab_of(hosts), f"/cluster/replication/{web.vmid}-0"
    (copy,) = kept(hosts, "beta", web.vmid, "disk-1.raw")
    content, count, last = copy.read_bytes(), web.check()[0], web.node.get(f"{job(web)}/status")["last_sync"]
    scribble(hosts, web, 10 + FAULTS.index(fault), 48 * MIB)
    web.node.put(settings, rate=1, disable=1)
    web.node.post(f"{job(web)}/schedule_now")
    eventually("it is under way", lambda: sum(".from." in each.name for each in kept(hosts, "beta", web.vmid)), SOON_S)
    if what == "daemon":
        hosts[name].kill()
        hosts[name].start_again()
    elif what == "libvirtd":
        libvirt.kill(lab, name)
        libvirt.start(lab, name)
        web.node.delete(f"{settings}?keep=1")
        eventually(
            "it is given up", lambda: not any(".from." in each.name for each in kept(hosts, "beta", web.vmid)), 60
        )
        web.node.post("/cluster/replication", id=f"{web.vmid}-0", type="local", target="beta", disable=1)
    elif what == "network":
        with faults.isolated(lab, name):
            assert "beta" in ended(web)["error"]
    else:
        folder = f"{LOCAL}/images/copies/{web.vmid}/vm-{web.vmid}-disk-1.raw"
        lab.output(name, ["mount", "-t", "tmpfs", "-o", "size=1m", "full", folder])
        try:
            assert "not enough free space" in ended(web)["error"]
        finally:
            lab.output(name, ["umount", folder])
    domain_job = ["virsh", "domjobinfo", f"quire-{web.vmid}"]
    eventually("the machine is let go", lambda: "None" in lab.output("alpha", domain_job), SOON_S)
    assert copy.read_bytes() == content and web.node.get(f"{job(web)}/status")["last_sync"] == last
    now, lost = web.check()
    assert now >= count and lost == 0
    for node in hosts.nodes.values():
        eventually("all are back", lambda node=node: all(each["status"] == "online" for each in node.get("/nodes")), 60)
    eventually("the job is changed", lambda: web.node.put(settings, delete="rate") is None, SOON_S)
    web.do("status/suspend")
    copy_now(web)
    assert is_the_same(hosts, web, "beta")
    web.do("status/resume")


@pytest.mark.exhaustive
def test_it_migrates_to_its_copy_and_is_started_from_the_next_one(hosts: Visit, web: Machine) -> None:
    web.node.put(f"/cluster/replication/{web.vmid}-0", disable=0)
    before, moved = log(web), web.migrate(hosts["beta"])
    assert ended(moved)["target"] == "alpha"
    count = moved.check()[0]
    copy_now(moved)
    moved.do("status/stop")
    assert guest.counted(*kept(hosts, "alpha", web.vmid, "disk-0.qcow2")) >= count
    move_file(hosts, moved, "qemu-server", "alpha")
    web.do("status/start")
    assert web.check()[1] == 0
    assert ended(web, before)["target"] == "beta"
    web.do("status/stop")
    copy_now(web)
    assert is_the_same(hosts, web, "beta") and not image(hosts, "beta", web.vmid, "disk-0.qcow2").exists()
    web.done(web.node.delete(web.path))
    eventually("the copy is deleted", lambda: not kept(hosts, "beta", web.vmid), SOON_S)


def test_a_running_container_is_started_from_its_copy(hosts: Visit) -> None:
    box = Container(hosts.first, next(IDS)).make(mp0="local:0.0625,mp=/data")
    box.sh(f"head -c {8 * MIB} /dev/urandom >/data/large")
    box.node.post("/cluster/replication", id=f"{box.vmid}-0", type="local", target="gamma", schedule="2099-01-01")
    assert ended(box)["sent"] > 8 * MIB
    box.sh("(n=0; while :; do n=$((n+1)); echo $n >>/a; echo $n >>/data/b; usleep 9999; done) >/dev/null 2>&1 <&- &")
    assert copy_now(box)["sent"] < 8 * MIB
    digest = box.sh("md5sum /data/large")
    box.do("status/stop")
    move_file(hosts, box, "lxc", "gamma")
    box = Container(hosts["gamma"], box.vmid)
    box.do("status/start")
    first, second = (int(box.sh(f"tail -n 1 {path}")) for path in ("/a", "/data/b"))
    assert box.sh("md5sum /data/large") == digest and first - second in (0, 1)
    box.do("status/stop")
