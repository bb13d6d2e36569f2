"""Live migration on real corosync, libvirt and QEMU, of a guest that writes all the time.

Here faults strike during the transfer; with LAB_EVERY_KILL also at the other moments that can be seen from outside.
`tests/node/migration/test_departure.py` tries every step.
"""

from __future__ import annotations

import contextlib
import itertools
import re
import signal
import socket
import ssl
import subprocess
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, datetime

import pytest

from cluster.node.certificates import migration_authority
from cluster.node.migration import qemu_certificates
from cluster.node.migration.direct import PORTS
from demo.machines import COUNTER, LOCAL, Machine, lab_of
from demo.visitor import Visit, eventually
from lab import guest, libvirt, pings, processes, threads
from lab.kernel import enter_netns, nft
from tests.cheap import EXHAUSTIVE
from tests.scenarios.ansible import Ansible
from tests.scenarios.conftest import hosts_with_libvirt
from tests.scenarios.migrations import (
    FILLED_MIB,
    IDS,
    RAM_MIB,
    SLOW_KIB_S,
    SOON_S,
    connections,
    images,
    is_receiving_memory,
    migrated,
    qemus,
    settled,
    sockets,
    strike,
)

pytestmark = [pytest.mark.corosync, pytest.mark.slow, pytest.mark.timeout(400)]

EMPTY_QCOW2_BYTES = 256 << 10
VICTIMS = ("alpha daemon", "beta daemon", "beta qemu", "alpha network", "alpha task")
TRANSFERS = ("memory", "disks")
FAULTS = [("alpha daemon", "disks", "local"), ("beta daemon", "memory", "local")]
FINAL_FAULTS = ["qemu"]
if EXHAUSTIVE:  # some minutes
    FAULTS = [*itertools.product((*VICTIMS, "beta libvirtd"), ("memory", "paused", "gone"), ("local", "shared"))]
    FAULTS += [(victim, "disks", "local") for victim in (*VICTIMS, "beta libvirtd")]
    FINAL_FAULTS += ["network"]
DIRECT, TUNNEL = "Sending directly to QEMU", "Using the slower tunnel"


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


def has_lost_nothing(hosts: Visit, machine: Machine, before: int) -> None:
    count, lost = machine.check()
    assert count > before and lost == 0
    machine.do("status/stop")
    assert guest.counted(*images(hosts, machine.vmid).values()) >= count


@pytest.mark.parametrize("storage", ["shared", "local"])
def test_a_machine_moves_by_its_plan_as_terraform_and_proxlb_ask(hosts: Visit, web: Machine, storage: str) -> None:
    before, _ = web.create(storage=storage, image=COUNTER, ide2=f"{storage}:cloudinit", net0="virtio").check()
    told = web.node.get(f"{web.path}/migrate", target="beta")
    assert told["allowed_nodes"] == ["beta", "gamma"] and bool(told["local_disks"]) == (storage == "local")
    moved = web.migrate(hosts["beta"], **{"with-local-disks": 1})
    moved = moved.migrate(hosts["gamma"], **{"with-local-disks": 1, "with-conntrack-state": 1})
    assert settled(hosts, web.vmid) == moved
    has_lost_nothing(hosts, moved, before)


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
        "disks": lambda: connections(hosts) and is_being_filled(hosts, web.vmid),
        "memory": lambda: is_receiving_memory(hosts),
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
        eventually("memory", lambda: is_receiving_memory(hosts), SOON_S, pause_s=0.02)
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


@pytest.mark.parametrize("storage", ["local", "shared"] if EXHAUSTIVE else ["local"])
def test_canceling_a_migration_that_is_stuck_in_its_final_pause_resumes_the_vm(
    hosts: Visit, web: Machine, storage: str
) -> None:
    """The long downtime pauses the VM at once. The network then drops most of its memory."""
    before, digest = start_filled(hosts, web, storage, with_disk=False, migrate_downtime="600")
    source, netns = qemus(hosts, web.vmid), lab_of(hosts).netns("beta")
    chain = "add chain inet cut input { type filter hook input priority 0; }"
    rule = f"add rule inet cut input tcp dport {PORTS[0]}-{PORTS[-1]} tcp sport != 8006 quota over 8 mbytes drop"
    nft(netns, ["add table inet cut", chain, rule])
    try:
        upid = web.node.post(f"{web.path}/migrate", target="beta", online=1, bwlimit=SLOW_KIB_S)
        eventually("paused", lambda: web.state() == "paused", SOON_S, pause_s=0.2)
        strike(hosts, web, upid, "alpha", "task")
        assert web.node.task_end(upid, SOON_S) != "OK"
    finally:
        nft(netns, ["delete table inet cut"])
    assert settled(hosts, web.vmid) == web and qemus(hosts, web.vmid) == source
    assert libvirt.memory_digest(source["alpha"], RAM_MIB, FILLED_MIB) == digest
    has_lost_nothing(hosts, web, before)


@pytest.mark.parametrize("victim", ["alpha task", "beta qemu", *(["beta qemu daemon"] if EXHAUSTIVE else [])])
def test_the_vm_survives_an_abort_that_qemu_is_slow_to_notice(hosts: Visit, web: Machine, victim: str) -> None:
    """QEMU 7.2 crashes if libvirt turns multifd off before the migration thread has ended."""
    before, _ = start_filled(hosts, web, "shared", with_disk=False)
    upid = web.node.post(f"{web.path}/migrate", target="beta", online=1, bwlimit=SLOW_KIB_S)
    eventually("memory", lambda: is_receiving_memory(hosts), SOON_S, pause_s=0.02)
    source, target = qemus(hosts, web.vmid).values()
    processes.send(target, signal.SIGSTOP)
    samples = []

    def stays_full() -> bool:
        """A write may also block briefly, and QEMU does not notice that an idle channel breaks."""
        samples.append(threads.waits_to_send(source))
        return samples[-5:] == [True] * 5

    eventually("the channel is full", stays_full, SOON_S, pause_s=0.2)

    def has_reacted() -> bool:
        is_gone = not lab_of(hosts).path("beta", f"/run/libvirt/qemu/quire-{web.vmid}.xml").exists()
        status = web.node.command("virsh", "qemu-monitor-command", f"quire-{web.vmid}", "query-migrate").stdout
        return "cancelling" in status or ("failed" in status and is_gone)

    with threads.stopped(source, "live_migration", "mig/src/main"):
        node, first, *others = victim.split()
        strike(hosts, web, upid, node, first)
        eventually("libvirt has reacted", has_reacted, SOON_S, pause_s=0.2)
        for each in others:
            strike(hosts, web, upid, node, each)
    processes.send(target, signal.SIGCONT)
    assert web.node.task_end(upid, SOON_S) != "OK"
    assert settled(hosts, web.vmid) == web and qemus(hosts, web.vmid) == {"alpha": source}
    has_lost_nothing(hosts, web, before)


def test_a_disk_port_can_be_used_again(hosts: Visit, web: Machine) -> None:
    """A daemon that has restarted begins with the first ports again."""
    before, _ = web.create(image=COUNTER).check()
    for _ in range(2):
        strike(hosts, web, "", "beta", "daemon")
        eventually("beta is back", lambda: "beta" in web.node.get(f"{web.path}/migrate")["allowed_nodes"], SOON_S)
        web.migrate(hosts["beta"]).migrate(hosts["alpha"])
    has_lost_nothing(hosts, web, before)


def test_the_guest_answers_pings_on_its_new_switch_port(hosts: Visit, web: Machine) -> None:
    """This guest sends nothing by itself, so only QEMU's announcement can move it on the switch."""
    pings.connect(lab_of(hosts))
    guest.build(lab_of(hosts).path("alpha", f"{LOCAL}/import/echo.raw"), "echo.s")
    web.create(storage="shared", image="local:import/echo.raw", net0=pings.NIC)
    with pings.pinging(lab_of(hosts), "gamma") as replies:
        assert DIRECT in migrated(web, "beta")
        replies.await_more()


def test_qemu_refuses_clients_and_sources_without_the_right_certificate(hosts: Visit, web: Machine) -> None:
    before, _ = start_filled(hosts, web, "local", with_disk=True)
    first, lab = qemus(hosts, web.vmid), lab_of(hosts)
    foreign = migration_authority.issue(migration_authority.create((), "", datetime.now(UTC)), "qemu.alpha")
    upid = web.node.post(f"{web.path}/migrate", target="beta", online=1, bwlimit=SLOW_KIB_S)
    eventually("disks", lambda: connections(hosts) and is_being_filled(hosts, web.vmid), SOON_S, pause_s=0.1)
    listening = {each[3] for each in sockets(hosts, "listening")}
    assert {each.rpartition(":")[0] for each in listening} == {lab.management_address("beta")}
    (memory,) = listening - {each[3] for each in connections(hosts)}
    context = foreign.client_context()
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    with ThreadPoolExecutor(1, initializer=enter_netns, initargs=(lab.netns("gamma"),)) as gamma:
        plain = gamma.submit(socket.create_connection, memory.rsplit(":", 1), 30).result()
    with contextlib.suppress(ssl.SSLError, ConnectionResetError), context.wrap_socket(plain) as client:
        assert client.recv(1) == b""
    web.node.delete(f"/nodes/alpha/tasks/{upid}")
    web.node.task_end(upid, SOON_S)
    settled(hosts, web.vmid)

    # Only the source's QEMU sees these files, so the daemon finds nothing wrong.
    ours, other = (lab.path("alpha", each) for each in ("/etc/pki/qemu", "/etc/other/pki/qemu"))
    other.parents[1].mkdir()
    qemu_certificates.install(foreign, (ours / "client-key.pem").stat().st_gid, other.parents[1])
    (other / "ca-cert.pem").write_text((ours / "ca-cert.pem").read_text() + foreign.authority)
    with libvirt_started_with(hosts, 'migrate_tls_x509_cert_dir = "/etc/other/pki/qemu"\n'):
        upid = web.node.post(f"{web.path}/migrate", target="beta", online=1)
        assert web.node.task_end(upid, SOON_S).endswith("still runs on alpha.")
    assert DIRECT in " ".join(web.node.task_log(upid))
    assert settled(hosts, web.vmid) == web and qemus(hosts, web.vmid) == first
    has_lost_nothing(hosts, web, before)


def test_closed_ports_and_foreign_certificates_fall_back_to_the_tunnel(hosts: Visit, web: Machine) -> None:
    before, _ = web.create(image=COUNTER).check()
    lab, chain = lab_of(hosts), "add chain inet closed input { type filter hook input priority 0; }"
    rule = f"add rule inet closed input tcp dport {PORTS[0]}-{PORTS[-1]} tcp flags & (syn|ack) == syn drop"
    nft(lab.netns("beta"), ["add table inet closed", chain, rule])
    try:
        assert re.search(rf"{TUNNEL}.* port 49\d+ on \S+ is not reachable \(no response\)", migrated(web, "beta"))
    finally:
        nft(lab.netns("beta"), ["delete table inet closed"])

    theirs = lab.path("alpha", "/etc/pki/qemu/server-cert.pem")
    theirs.write_text("an administrator's")
    try:
        log = migrated(Machine(hosts["beta"], web.vmid), "alpha")
        assert TUNNEL in log and "on alpha, /etc/pki/qemu contains files that Quire did not create" in log
        assert theirs.read_text() == "an administrator's"
    finally:
        for each in theirs.parent.iterdir():
            each.unlink()
    has_lost_nothing(hosts, web, before)


def test_memory_and_disks_share_the_bandwidth_limit(hosts: Visit, web: Machine) -> None:
    """libvirt alone would send each disk at the full limit, and would spend minutes on the holes."""
    start_filled(hosts, web, "local", with_disk=True, scsi1="local:8,format=qcow2")
    limit = 12 << 20
    log = migrated(web, "beta", bwlimit=limit >> 10)
    seconds, size = map(float, re.search(r"Migrated in (\S+) s, transferred (\d+) MiB", log).groups())
    assert DIRECT in log and 3 * FILLED_MIB <= size < 4 * FILLED_MIB
    assert seconds >= 0.8 * (3 * FILLED_MIB << 20) / limit  # QEMU starts each stream with a burst


def start_filled(hosts: Visit, web: Machine, storage: str, *, with_disk: bool, **more: str) -> tuple[int, str]:
    """Returns the guest's count, and the digest of the random bytes in its memory."""
    web.create(storage=storage, image=COUNTER, memory=RAM_MIB, start=0, **more)
    for disk in lab_of(hosts).path("alpha", f"{LOCAL}/images/{web.vmid}").glob("*.qcow2") if with_disk else ():
        subprocess.run(["qemu-io", "-c", f"write -P 7 16M {FILLED_MIB}M", disk], check=True, capture_output=True)
    web.do("status/start")
    return web.check()[0], libvirt.fill_memory(qemus(hosts, web.vmid)["alpha"], RAM_MIB, FILLED_MIB)


@contextlib.contextmanager
def libvirt_started_with(hosts: Visit, setting: str) -> Iterator[None]:
    """On alpha. The setting is in effect, but no longer in the file."""
    lab = lab_of(hosts)
    try:
        libvirt.kill(lab, "alpha")
        libvirt.start(lab, "alpha", setting)
        hosts.first.command("virsh", "list").check_returncode()
        lab.path("alpha", "/etc/libvirt/qemu.conf").write_text(libvirt.QEMU_CONF)
        yield
    finally:
        libvirt.kill(lab, "alpha")
        libvirt.start(lab, "alpha")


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


def is_being_filled(hosts: Visit, vmid: int) -> bool:
    return all(path.stat().st_size > EMPTY_QCOW2_BYTES for path in images(hosts, vmid).values())
