"""A live migration that breaks ends with its cause and costs no running VM, on real corosync, libvirt and QEMU.

Every fault strikes at every moment. With `-s`, each case prints how long the migration took to end.
"""

from __future__ import annotations

import contextlib
import itertools
import re
import signal
import time
from collections.abc import Iterator

import pytest

from demo.machines import Machine, lab_of
from demo.visitor import Visit, eventually
from lab import faults, libvirt, processes, threads
from tests.scenarios.conftest import hosts_with_libvirt
from tests.scenarios.migrations import (
    DATA_PORTS,
    DIRECT,
    FILLED_MIB,
    IDS,
    RAM_MIB,
    SLOW_KIB_S,
    SOON_S,
    filtered,
    has_lost_nothing,
    is_receiving_disks,
    is_receiving_memory,
    qemus,
    settled,
    start_filled,
)

pytestmark = [pytest.mark.corosync, pytest.mark.slow, pytest.mark.timeout(400), pytest.mark.exhaustive]

FAULTS = (
    "reset", "reset with a hung target", "silent data", "silent node",
    "alpha relay", "beta relay", "alpha daemon", "beta daemon", "beta qemu",
)  # fmt: skip
MOMENTS = ("disks", "memory", "final pause")
CASES = [*itertools.product(FAULTS, MOMENTS)]


@pytest.fixture(scope="module")
def hosts() -> Iterator[Visit]:
    with hosts_with_libvirt(3) as here:
        yield here


@pytest.fixture
def vm(hosts: Visit) -> Iterator[Machine]:
    yield Machine(hosts.first, next(IDS))
    for name in hosts.nodes:
        for pid in libvirt.machines(lab_of(hosts), name).values():
            processes.send(pid, signal.SIGKILL)


@pytest.mark.parametrize(("fault", "moment"), CASES)
def test_the_vm_runs_on_and_the_target_is_ended(hosts: Visit, vm: Machine, fault: str, moment: str) -> None:
    """The long downtime pauses the VM with most of its memory still to send."""
    more = {"migrate_downtime": "600"} if moment == "final pause" else {}
    storage = "shared" if moment == "memory" else "local"
    before, digest = start_filled(hosts, vm, storage, with_disk=moment == "disks", **more)
    upid = vm.node.post(f"{vm.path}/migrate", target="beta", online=1, bwlimit=SLOW_KIB_S)
    has_come = {
        "disks": lambda: is_receiving_disks(hosts, vm.vmid),
        "memory": lambda: is_receiving_memory(hosts, vm.vmid),
        "final pause": lambda: vm.state() == "paused",
    }
    eventually(moment, has_come[moment], SOON_S, pause_s=0.2)
    source, target = qemus(hosts, vm.vmid).values()
    with injected(hosts, fault, target):
        began_s = time.monotonic()
        outcome = vm.node.task_end(upid, SOON_S)
        ended_s = time.monotonic() - began_s
        assert not processes.wait_gone([target], SOON_S)
        print(f"\n{fault}, {moment}: task {ended_s:.1f} s, target {time.monotonic() - began_s:.1f} s: {outcome}")
    log = " ".join(vm.node.task_log(upid))
    assert outcome != "OK" and DIRECT in log and "No data was transferred" not in log
    if fault != "alpha daemon":
        assert outcome.endswith("still runs on alpha.")
    if fault.startswith(("reset", "silent data")) and moment == "memory":  # QEMU 7.2 has no error in the final pause
        assert re.search(r"Unable to (write to|read from) socket", outcome)
    assert settled(hosts, vm.vmid) == vm and qemus(hosts, vm.vmid) == {"alpha": source}
    eventually("beta is back", lambda: "beta" in vm.node.get(f"{vm.path}/migrate")["allowed_nodes"], SOON_S, 0.5)
    moved = vm.migrate(hosts["beta"])
    assert libvirt.memory_digest(qemus(hosts, vm.vmid)["beta"], RAM_MIB, FILLED_MIB) == digest
    has_lost_nothing(hosts, moved, before)


def test_the_vm_survives_a_break_that_qemu_notices_after_the_daemon_has_died(hosts: Visit, vm: Machine) -> None:
    """With multifd, libvirt resets the migration's capabilities before its thread has ended, and QEMU aborts."""
    before, _ = start_filled(hosts, vm, "shared", with_disk=False)
    upid = vm.node.post(f"{vm.path}/migrate", target="beta", online=1, bwlimit=SLOW_KIB_S)
    eventually("memory", lambda: is_receiving_memory(hosts, vm.vmid), SOON_S, pause_s=0.1)
    source, target = qemus(hosts, vm.vmid).values()
    processes.send(target, signal.SIGSTOP)
    samples = []

    def stays_full() -> bool:
        """A write may also block briefly, and QEMU does not notice that an idle channel breaks."""
        samples.append(threads.waits_to_send(source))
        return samples[-10:] == [True] * 10

    eventually("the channel is full", stays_full, SOON_S, pause_s=0.2)
    with threads.stopped(source, "live_migration", "mig/src/main"):
        processes.send(vm.node.pid, signal.SIGSTOP)
        processes.send(target, signal.SIGKILL)
        assert not processes.wait_gone([target], SOON_S)
        vm.node.kill()
        vm.node.start_again()
    assert vm.node.task_end(upid, SOON_S) != "OK"
    eventually("it is unlocked", lambda: "lock" not in vm.config(), SOON_S, pause_s=0.3)
    assert qemus(hosts, vm.vmid).get("alpha") == source and settled(hosts, vm.vmid) == vm
    has_lost_nothing(hosts, vm, before)


@contextlib.contextmanager
def injected(hosts: Visit, fault: str, target: int) -> Iterator[None]:
    lab, (name, _, victim) = lab_of(hosts), fault.partition(" ")
    with contextlib.ExitStack() as afterwards:
        if fault == "reset with a hung target":
            processes.send(target, signal.SIGSTOP)
        if name == "reset" or fault == "silent data":
            verdict = "reject with tcp reset" if name == "reset" else "drop"
            afterwards.enter_context(filtered(hosts, "beta", f"{DATA_PORTS} {verdict}"))
        elif fault == "silent node":
            afterwards.enter_context(faults.isolated(lab, "beta"))
        elif victim == "relay":
            (relay,) = (pid for pid, command in lab.processes(name).items() if "live_relay" in command)
            processes.send(relay, signal.SIGKILL)
        elif victim == "qemu":
            processes.send(target, signal.SIGKILL)
        else:
            hosts[name].kill()
            if name == "alpha":
                hosts[name].start_again()
            else:
                afterwards.callback(hosts[name].start_again)
        yield
