"""Live migration on real corosync, libvirt and QEMU, of a guest that writes all the time.

With LAB_EVERY_KILL, faults strike at each moment that can be seen from outside. `test_migration_faults.py` breaks the
transfer itself, and `tests/node/migration/test_departure.py` tries every step.
"""

from __future__ import annotations

import contextlib
import itertools
import re
import signal
import subprocess
from collections.abc import Iterator

import pytest

from demo.machines import COUNTER, LOCAL, Machine, lab_of
from demo.visitor import Visit, eventually
from lab import guest, libvirt, pings, processes
from tests.cheap import EXHAUSTIVE
from tests.scenarios.ansible import Ansible
from tests.scenarios.conftest import hosts_with_libvirt
from tests.scenarios.migrations import (
    DATA_PORTS,
    DIRECT,
    FILLED_MIB,
    IDS,
    RAM_MIB,
    SLOW_KIB_S,
    SOON_S,
    TUNNEL,
    filtered,
    has_lost_nothing,
    images,
    is_receiving_disks,
    is_receiving_memory,
    migrated,
    qemus,
    settled,
    start_filled,
    strike,
)

pytestmark = [pytest.mark.corosync, pytest.mark.slow, pytest.mark.timeout(400)]

VICTIMS = ("alpha daemon", "beta daemon", "beta qemu", "alpha network", "alpha task")
TRANSFERS = ("memory", "disks")
FAULTS = [("alpha daemon", "disks", "local"), ("beta daemon", "memory", "local")]
FINAL_FAULTS = ["qemu"]
if EXHAUSTIVE:  # some minutes
    FAULTS = [*itertools.product((*VICTIMS, "beta libvirtd"), ("memory", "paused", "gone"), ("local", "shared"))]
    FAULTS += [(victim, "disks", "local") for victim in (*VICTIMS, "beta libvirtd")]
    FINAL_FAULTS += ["network"]


@pytest.fixture(scope="module")
def hosts() -> Iterator[Visit]:
    with hosts_with_libvirt(3) as here:
        yield here


@pytest.fixture
def web(hosts: Visit) -> Iterator[Machine]:
    yield Machine(hosts.first, next(IDS))
    for name in hosts.nodes:
        for pid in libvirt.machines(lab_of(hosts), name).values():
            processes.send(pid, signal.SIGKILL)


@pytest.mark.parametrize("storage", ["shared", "local"])
def test_a_machine_moves_by_its_plan_as_terraform_and_proxlb_ask(hosts: Visit, web: Machine, storage: str) -> None:
    before, _ = web.create(storage=storage, image=COUNTER, ide2=f"{storage}:cloudinit", net0="virtio").check()
    told = web.node.get(f"{web.path}/migrate", target="beta")
    assert told["allowed_nodes"] == ["beta", "gamma"] and bool(told["local_disks"]) == (storage == "local")
    moved = web.migrate(hosts["beta"], **{"with-local-disks": 1})
    moved = moved.migrate(hosts["gamma"], **{"with-local-disks": 1, "with-conntrack-state": 1})
    assert settled(hosts, web.vmid) == moved
    has_lost_nothing(hosts, moved, before)


@pytest.mark.exhaustive
def test_it_changes_storage_takes_its_disc_along_and_is_moved_paused_by_ansible(hosts: Visit, web: Machine) -> None:
    guest.build(lab_of(hosts).path("alpha", f"{LOCAL}/template/iso/Win 11 (1).iso"))
    web.create(ide2="local:iso/Win 11 (1).iso,media=cdrom").ask("mine")
    web.migrate(hosts["beta"], targetstorage="shared").do("status/suspend")
    told = Ansible(hosts).run("proxmox_kvm", vmid=web.vmid, node="gamma", migrate=True)
    assert told["changed"], told
    moved = Machine(hosts["gamma"], web.vmid)
    eventually("it is there", lambda: "lock" not in moved.config() and moved.state() == "paused", SOON_S)
    moved.do("status/resume")
    assert moved.ask() == ("mine", 1) and [*images(hosts, web.vmid)] == ["shared"]


@pytest.mark.parametrize(("victim", "moment", "storage"), FAULTS)
def test_after_a_fault_it_runs_on_one_node_with_all_it_has_written(
    hosts: Visit, web: Machine, victim: str, moment: str, storage: str
) -> None:
    before, digest = start_filled(hosts, web, storage, with_disk=moment == "disks")
    first = qemus(hosts, web.vmid)
    upid = web.node.post(f"{web.path}/migrate", target="beta", online=1, bwlimit=SLOW_KIB_S * (moment in TRANSFERS))
    has_come = {
        "disks": lambda: is_receiving_disks(hosts, web.vmid),
        "memory": lambda: is_receiving_memory(hosts, web.vmid),
        "paused": lambda: not processes.alive(first["alpha"]) or web.state() == "paused",
        "gone": lambda: not processes.alive(first["alpha"]),
    }
    eventually(moment, has_come[moment], SOON_S, pause_s=0.1 if moment in TRANSFERS else 0.002)
    strike(hosts, web, upid, *victim.split())
    told = web.node.task_end(upid, SOON_S)
    print(web.node.task_log(upid))
    now = settled(hosts, web.vmid)
    assert DIRECT in " ".join(web.node.task_log(upid))
    if moment in TRANSFERS:
        assert told != "OK" and qemus(hosts, web.vmid) == first
        assert "still runs on alpha" in " ".join(web.node.task_log(upid))
        now = now.migrate(hosts["beta"])
        assert libvirt.memory_digest(qemus(hosts, web.vmid)["beta"], RAM_MIB, FILLED_MIB) == digest
    has_lost_nothing(hosts, now, before)


@pytest.mark.parametrize("what", FINAL_FAULTS)
def test_a_target_that_dies_in_the_final_pause_leaves_the_vm_running(hosts: Visit, web: Machine, what: str) -> None:
    """The target stops reading, so that the source has released the shared disk and waits for the last reply."""
    before, _ = web.create(storage="shared", image=COUNTER, memory=RAM_MIB).check()
    source = qemus(hosts, web.vmid)["alpha"]
    libvirt.fill_memory(source, RAM_MIB, 4)
    with large_send_buffers(hosts):  # they must take the rest of the memory, which the target will not read
        upid = web.node.post(f"{web.path}/migrate", target="beta", online=1, bwlimit=1024)
        eventually("memory", lambda: is_receiving_memory(hosts, web.vmid), SOON_S, pause_s=0.02)
    target, disk = qemus(hosts, web.vmid)["beta"], images(hosts, web.vmid)["shared"]
    processes.send(target, signal.SIGSTOP)
    is_unlocked = ["qemu-img", "info", disk]
    eventually("released", lambda: subprocess.run(is_unlocked, capture_output=True).returncode == 0, SOON_S, 0.2)
    if what == "network":
        strike(hosts, web, upid, "beta", what)
    else:
        processes.send(source, signal.SIGSTOP)  # the target's libvirt cleans up before the source notices
        processes.send(target, signal.SIGKILL)
        status = lab_of(hosts).path("beta", f"/run/libvirt/qemu/quire-{web.vmid}.xml")
        eventually("cleaned up", lambda: not status.exists(), SOON_S)
        processes.send(source, signal.SIGCONT)
    assert web.node.task_end(upid, SOON_S).endswith("still runs on alpha."), web.node.task_log(upid)
    assert settled(hosts, web.vmid) == web and qemus(hosts, web.vmid) == {"alpha": source}
    has_lost_nothing(hosts, web, before)


@pytest.mark.parametrize("storage", ["local", "shared"])
@pytest.mark.exhaustive
def test_canceling_a_migration_that_is_stuck_in_its_final_pause_resumes_the_vm(
    hosts: Visit, web: Machine, storage: str
) -> None:
    """The long downtime pauses the VM at once. The target then stops reading its memory."""
    before, digest = start_filled(hosts, web, storage, with_disk=False, migrate_downtime="600")
    source = qemus(hosts, web.vmid)
    upid = web.node.post(f"{web.path}/migrate", target="beta", online=1, bwlimit=SLOW_KIB_S)
    eventually("paused", lambda: web.state() == "paused", SOON_S, pause_s=0.2)
    processes.send(qemus(hosts, web.vmid)["beta"], signal.SIGSTOP)
    strike(hosts, web, upid, "alpha", "task")
    assert web.node.task_end(upid, SOON_S) != "OK"
    assert settled(hosts, web.vmid) == web and qemus(hosts, web.vmid) == source
    assert libvirt.memory_digest(source["alpha"], RAM_MIB, FILLED_MIB) == digest
    has_lost_nothing(hosts, web, before)


def test_the_guest_answers_pings_on_its_new_switch_port(hosts: Visit, web: Machine) -> None:
    """This guest sends nothing by itself, so only QEMU's announcement can move it on the switch."""
    pings.connect(lab_of(hosts))
    guest.build(lab_of(hosts).path("alpha", f"{LOCAL}/import/echo.raw"), "echo.s")
    web.create(storage="shared", image="local:import/echo.raw", net0=pings.NIC)
    with pings.pinging(lab_of(hosts), "gamma") as replies:
        assert DIRECT in migrated(web, "beta")
        replies.await_more()


@pytest.mark.exhaustive
def test_closed_ports_fall_back_to_the_tunnel(hosts: Visit, web: Machine) -> None:
    before, _ = web.create(image=COUNTER).check()
    with filtered(hosts, "beta", f"{DATA_PORTS} drop"):
        assert re.search(rf"{TUNNEL}.* beta cannot connect .*timed out.* 60000 to 60050", migrated(web, "beta"))
    has_lost_nothing(hosts, Machine(hosts["beta"], web.vmid), before)


@pytest.mark.exhaustive
def test_memory_and_disks_share_the_bandwidth_limit(hosts: Visit, web: Machine) -> None:
    """libvirt alone would send each disk at the full limit, and would spend minutes on the holes."""
    start_filled(hosts, web, "local", with_disk=True, scsi1="local:8,format=qcow2")
    limit = 12 << 20
    log = migrated(web, "beta", bwlimit=limit >> 10)
    seconds, size = map(float, re.search(r"Migrated in (\S+) s, transferred (\d+) MiB", log).groups())
    assert DIRECT in log and 3 * FILLED_MIB <= size < 4 * FILLED_MIB
    assert seconds >= 0.8 * (3 * FILLED_MIB << 20) / limit


@contextlib.contextmanager
def large_send_buffers(hosts: Visit) -> Iterator[None]:
    """For the connections that alpha opens meanwhile."""
    key, size = "net.ipv4.tcp_wmem", RAM_MIB << 20
    usual = hosts.first.command("sysctl", "-n", key).stdout.strip()
    hosts.first.command("sysctl", f"{key}=4096 {size} {size}").check_returncode()
    try:
        yield
    finally:
        hosts.first.command("sysctl", f"{key}={usual}").check_returncode()
