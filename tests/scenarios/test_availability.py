"""High availability on real corosync, libvirt and QEMU, with a guest that counts onto a shared disk.

With LAB_EVERY_KILL also the faults that take a cluster of their own or end the same way as one that is tried anyway.
The simulation in `tests/availability/` has every combination.
"""

from __future__ import annotations

import contextlib
import os
import re
import signal
from collections.abc import Iterator

import pytest
from playwright.sync_api import expect

from cluster.control.store_requests import StoreWrite
from cluster.errors import QuireError
from cluster.hypervisor.containers.lxc import FOLDER
from cluster.node.availability.watchdog import PROGRAM
from demo import containers
from demo.availability import SOON_S, add_fence_device, protected_counter, runs_on, service, switch_on
from demo.containers import Container
from demo.machines import Machine, furnish, lab_of
from demo.places import OWN_STATE
from demo.visitor import Visit, eventually
from lab import faults, libvirt, processes
from lab.power import Power, powered
from tests.browser.actions import at, opened, send
from tests.browser.conftest import Visitor, browser, visitor
from tests.browser.site import go
from tests.cheap import EXHAUSTIVE
from tests.scenarios.conftest import demo_of, form_quietly
from tests.scenarios.evidence import ask
from tests.scenarios.office import quicker
from tests.scenarios.qdevice_site import Site

__all__ = ["browser", "visitor"]
pytestmark = [pytest.mark.browser, pytest.mark.corosync, pytest.mark.slow, pytest.mark.timeout(400)]

SOON_MS = 1000 * SOON_S
FAULTS = ["hung daemon", "hung host", *(["power cut", "network cut", "full disk"] if EXHAUSTIVE else [])]


@pytest.fixture(scope="module")
def site() -> Iterator[tuple[Visit, Power]]:
    with (
        demo_of("corosync", 3, disk_mib=128, hypervisor="libvirt") as hosts,
        powered(lab_of(hosts), hosts.nodes) as power,
    ):
        form_quietly(hosts)
        quicker(hosts)
        furnish(hosts)
        containers.furnish(hosts)
        protected_counter(hosts, 100)
        yield hosts, power


def where(hosts: Visit, vmid: int = 100) -> str:
    return eventually("it runs", lambda: runs_on(hosts.first, vmid), SOON_S, pause_s=0.2)


def taken_over(hosts: Visit, victim: str, writer: int, vmid: int = 100) -> str:
    """→ its new node. QEMU's own lock would refuse a second writer here, so no start may have failed."""
    watching = next(node for name, node in hosts.nodes.items() if name != victim)
    eventually("it changes hands", lambda: service(watching, vmid)["node"] != victim, SOON_S, pause_s=0.1)
    assert not processes.alive(writer), "it was given to another node while it still ran"
    name = eventually("it runs elsewhere", lambda: runs_on(watching, vmid), SOON_S, pause_s=0.2)
    starts = [each for each in hosts[name].get(f"/nodes/{name}/tasks", vmid=vmid) if each["type"].endswith("start")]
    assert {each["status"] for each in starts} == {"OK"}
    return name


@contextlib.contextmanager
def fault(hosts: Visit, power: Power, victim: str, kind: str) -> Iterator[None]:
    lab, node = power.lab, hosts[victim]
    with contextlib.ExitStack() as undo:
        if kind == "network cut":
            undo.enter_context(faults.isolated(lab, victim))
        elif kind == "power cut":
            power.off(victim)
        elif kind == "full disk":
            undo.callback(lab.path(victim, f"{OWN_STATE}/ballast").unlink)
            lab.output(victim, ["dd", "if=/dev/zero", f"of={OWN_STATE}/ballast", "bs=4k", "conv=fsync"])
            for number in range(8):
                with contextlib.suppress(QuireError):
                    ask(node, StoreWrite(f"filling-{number}", os.urandom(900_000)))
        else:
            waiting = processes.parent(node.pid)  # nsenter stops with its child, and would leave it unburied
            for pid in lab.processes(victim) if kind == "hung host" else [node.pid]:
                if pid != lab.init_pid(victim):
                    processes.send(pid, signal.SIGSTOP)
            if kind == "hung host":
                eventually("it is reset", lambda: victim in power.resets, SOON_S)
                processes.send(waiting, signal.SIGCONT)
            undo.callback(lambda: [processes.send(pid, signal.SIGCONT) for pid in (node.pid, waiting)])
        yield


def test_a_restarted_daemon_and_a_live_migration_stop_no_guest(site) -> None:
    hosts, power = site
    first = where(hosts)
    qemu = libvirt.machines(power.lab, first)[100]
    processes.send(hosts[first].pid, signal.SIGTERM)
    assert not processes.wait_gone([hosts[first].pid], SOON_S) and not power.is_armed(first)
    eventually("it is frozen", lambda: service(hosts["beta"], 100)["state"] == "freeze", SOON_S)
    hosts[first].start_again()
    assert (where(hosts), libvirt.machines(power.lab, first)[100]) == (first, qemu)
    count, _ = Machine(hosts[first], 100).check()
    moved = Machine(hosts[first], 100).migrate(hosts["beta"])
    eventually("the master follows", lambda: runs_on(hosts.first, 100) == "beta", SOON_S)
    assert moved.check()[0] > count and power.is_armed("beta") and not power.resets


@pytest.mark.exhaustive
def test_in_the_browser_it_is_protected_cut_off_counted_down_restarted_and_explained(site, visitor: Visitor) -> None:
    hosts, power = site
    victim = where(hosts)
    hosts.first.delete("/cluster/ha/resources/vm:100")
    eventually("it is left to itself", lambda: not service(hosts.first, 100), SOON_S)
    own = at(visitor, hosts, victim, "/machines/100/availability")
    send(opened(own, "Enable HA"))
    assert where(hosts) == victim
    other = at(visitor, hosts, "gamma", f"/datacenter/what-if?off={victim}")
    foretold = other.locator("#foreseen .status").inner_text().removeprefix("Restarts on ")
    go(other, f"{hosts['gamma'].url}/datacenter/availability")
    expect(other.locator("#sheet-lamps")).to_contain_text("Tolerates one node failure")
    count, _ = Machine(hosts[victim], 100).check()
    writer = libvirt_writer(power, victim)
    with faults.isolated(power.lab, victim):
        bar = own.locator("#availability-bar")
        expect(bar).to_contain_text("This node will stop its HA guests in", timeout=SOON_MS)
        expect(other.locator("#sheet-silent")).to_contain_text("Failover in", timeout=SOON_MS)
        expect(bar).to_contain_text("This node has stopped its HA guests", timeout=SOON_MS)
        assert taken_over(hosts, victim, writer) == foretold
        expect(other.locator("#sheet-guests tbody tr")).to_contain_text(
            re.compile(rf"{foretold}\s*Running"), timeout=SOON_MS
        )
    go(other, f"{hosts['gamma'].url}/datacenter/availability/decisions")
    expect(other.locator("#sheet-decisions tbody tr").first).to_contain_text(f"The HA lease of {victim} expired")
    expect(opened(other, "Details")).to_contain_text("The replay gives the same result")
    expect(bar).to_be_hidden(timeout=SOON_MS)
    after, lost = Machine(hosts[foretold], 100).check()
    assert after > count and lost == 0 and not power.resets


@pytest.mark.parametrize("kind", FAULTS)
def test_the_guest_has_one_writer_at_every_moment(site, kind: str) -> None:
    hosts, power = site
    victim = where(hosts)
    count, _ = Machine(hosts[victim], 100).check()
    power.resets.clear()
    with fault(hosts, power, victim, kind):
        name = taken_over(hosts, victim, libvirt_writer(power, victim))
    after, lost = Machine(hosts[name], 100).check()
    assert after > count and lost == 0
    assert power.resets == ([victim] if kind == "hung host" else [])
    if power.lab.init_pid(victim) is None:
        switch_on(hosts, victim)
    eventually("it writes again", lambda: ask(hosts[victim], StoreWrite("back", kind.encode())), SOON_S)
    assert (where(hosts), libvirt.machines(power.lab, victim)) == (name, {})


def libvirt_writer(power: Power, victim: str) -> int:
    return libvirt.machines(power.lab, victim).get(100, 0)


def test_a_guest_starts_when_the_one_before_it_answers_on_its_port(site) -> None:
    hosts, _ = site
    containers.add_bridges(hosts)
    database = Container(hosts.first, 102).make(net0="name=eth0,bridge=vmbr9,ip=10.99.0.2/24")
    hosts["beta"].task_end(hosts["beta"].post("/nodes/beta/qemu", vmid=103, memory=32))
    hosts["beta"].post("/cluster/ha/resources", sid="vm:103", after="102:5432")
    eventually("the master has it", lambda: service(hosts["beta"], 103).get("state") == "started", SOON_S)
    database.sh("ip address add 10.99.0.2/24 dev eth0; ip link set eth0 up; true")
    assert not service(hosts["beta"], 103).get("running")
    database.sh("httpd -p 5432")
    eventually("it starts", lambda: service(hosts["beta"], 103).get("running"), SOON_S)
    Machine(hosts["beta"], 103).do("status/stop")
    database.do("status/stop")


def test_a_fence_device_switches_a_node_off_that_is_cut_off_with_a_container(site) -> None:
    hosts, power = site
    Container(hosts.first, 101).make(rootfs="shared:0.0625")
    hosts.first.post("/cluster/ha/resources", sid="ct:101")
    assert where(hosts, 101) == "alpha"
    finding = (
        f"import runpy; print(len([*runpy.run_path({PROGRAM[-1]!r})['guests']({{b'[lxc monitor] {FOLDER} 101'}})]))"
    )
    assert power.lab.output("alpha", [PROGRAM[0], "-c", finding]) == "1\n", "the watchdog's process would not find it"
    add_fence_device(hosts, "alpha")
    assert hosts["beta"].post("/cluster/ha/fence-devices/alpha/status") == "on"
    Container(hosts.first, 101).sh("echo kept > /note; sync")
    faults.cut(power.lab, ["alpha"], ["beta", "gamma"])
    others = [power.lab.management_address(name) for name in ("beta", "gamma")]
    for address in others:
        power.lab.output("alpha", ["ip", "route", "add", "blackhole", address])
    name = taken_over(hosts, "alpha", power.lab.init_pid("alpha"), 101)
    assert power.switched == ["alpha"] and Container(hosts[name], 101).sh("cat /note") == "kept"
    move = next(move for each in hosts[name].get("/cluster/ha/decisions") for move in each["moves"])
    assert move["cause"] == "A fence device powered off alpha."


if EXHAUSTIVE:

    def test_of_two_nodes_the_one_without_the_witness_stops_and_the_other_waits_for_a_word() -> None:
        with demo_of("corosync", 4, hypervisor="libvirt") as hosts, powered(lab_of(hosts), hosts.nodes) as power:
            site, beta = Site(hosts), hosts["beta"]
            hosts.create()
            hosts.join("beta")
            hosts.nodes = {name: hosts[name] for name in ("alpha", "beta")}
            beta.pvecm("qdevice", "setup", site.line(), timeout_s=180).check_returncode()
            furnish(hosts)
            count, _ = protected_counter(hosts, 100).check()
            writer = libvirt_writer(power, "alpha")
            with faults.isolated(power.lab, "alpha"):
                eventually("alpha stops its guest", lambda: not processes.alive(writer), SOON_S)
                assert not libvirt.machines(power.lab, "beta")
                power.off("alpha")
                beta.delete("/cluster/config/nodes/alpha?gone-for-good=1")
                # The removal has changed the keys of tickets, and the last node takes no lease.
                there = {"node": "beta", "running": 1}.items()
                eventually("the guest changes hands", lambda: there <= service(beta.sign_in(), 100).items(), SOON_S, 1)
            assert Machine(beta, 100).check()[0] > count
