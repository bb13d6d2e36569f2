"""Live migration beside `virsh migrate` and an earlier release: `script/bench migration`.

Like Quire, virsh sends the memory and each disk over one connection, with TLS 1.3 and client certificates.
The guest answers pings, and half of its memory holds random bytes. Downtime is the longest gap between its replies.
"""

from __future__ import annotations

import compileall
import contextlib
import itertools
import json
import os
import random
import shutil
import statistics
import subprocess
import tempfile
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from datetime import UTC, datetime
from functools import partial
from pathlib import Path

import psutil

from cluster.control.blocking import BlockingClient
from cluster.guests.forecast import PAUSE_S
from cluster.node.certificates import migration_authority
from demo import containers
from demo.bench.ui import Line, Readings
from demo.machines import COUNTER, LOCAL, Machine, furnish, lab_of
from demo.noise import TICKS_PER_S, noise, used_ticks
from demo.visitor import DEMO, ROOT, Visit, Visited, eventually, visit
from lab import faults, guest, libvirt, pings, processes

BASELINE = "0.4.0"
TIME_GOAL, DOWNTIME_GOAL_MS, BROKEN_GOAL_S = 1.1, 30, 10  # the first two are relative to virsh
ROUNDS, IN_A_ROW, EMPTIED, SOON_S = 4, 30, 10, 120.0
RAM_MIB, DISK_MB, CONTAINER_MB = 1024, 250, 200
REPLICATED_MIB = 1000
ECHO = "local:import/echo.raw"
WAYS = [("alpha", "beta"), ("beta", "alpha")]
VMS = {"shared": 100, "local": 101}
WRITE_EVERY_S, IDLE_S = 0.01, 5.0
Move = Callable[[Visit, int, str, str], Callable[[], object]]  # prepares a migration, and returns it


@dataclass(frozen=True)
class Timing:
    """Medians, except for the CPU times, which are means."""

    total_s: float
    downtime_s: float
    cpu_s: float
    daemons_s: float


def run_migration(first_address: str, *, only_speed: bool = False) -> list[Line]:
    lines: list[Line] = []
    before = _baseline(first_address)
    parts: list[Callable[[Visit], Readings]] = [
        partial(shared_disk, before=before["shared"]),
        partial(local_disks, before=before["local"]),
        *([] if only_speed else [broken, replicated, in_a_row, restarted, emptied]),
    ]
    with _cluster(first_address, DEMO) as here:
        _install_qemu_certificates(here)
        for part in parts:
            with noise(f"QUIRE_DEMO={here.state}") as during:
                read = list(part(here))
            lines += [Line(*each[:4], during.foreign_share, each[4]) for each in read]
    return lines


@contextlib.contextmanager
def _cluster(first_address: str, program: Sequence[str]) -> Iterator[Visit]:
    with (
        tempfile.TemporaryDirectory(prefix="quire-m") as state,
        visit(Path(state), 3, "corosync", first_address, hypervisor="libvirt", program=program) as here,
    ):
        here.form()
        furnish(here)
        pings.connect(lab_of(here))
        guest.build(lab_of(here).path("alpha", f"{LOCAL}/import/echo.raw"), "echo.s")
        yield here


def _baseline(first_address: str) -> dict[str, Timing]:
    """The same migrations on a cluster of the earlier release, by storage."""
    timings = {}
    with tempfile.TemporaryDirectory(prefix="quire-b") as folder:
        shutil.unpack_archive(ROOT / f"tests/releases/{BASELINE}.tar.xz", folder)
        compileall.compile_dir(f"{folder}/cluster", quiet=1)  # as in an installed package
        Path(folder, ".venv").symlink_to(ROOT / ".venv")
        with _cluster(first_address, (f"{folder}/.venv/bin/python", f"{folder}/script/demo")) as here:
            for storage, vmid in VMS.items():
                machine = _started(here, vmid, storage)
                with pings.pinging(lab_of(here), "gamma") as replies:
                    timings[storage] = _timed(here, vmid, _by_quire, replies)
                machine.do("status/stop")
    return timings


def shared_disk(here: Visit, before: Timing) -> Readings:
    machine = _started(here, VMS["shared"], "shared")
    yield from _beside_virsh(here, machine, "shared disk", before)
    idle = _write_p99_ms(here, partial(time.sleep, IDLE_S))
    ours = _write_p99_ms(here, partial(_there_and_back, here, machine, _by_quire))
    with _without_config(machine):
        virsh = _write_p99_ms(here, partial(_there_and_back, here, machine, _by_virsh))
    machine.do("status/stop")
    yield "store write p99 on the source", ours, "ms", round(2 * idle, 1), f"idle {idle:.1f} ms, virsh {virsh:.1f} ms"


def local_disks(here: Visit, before: Timing) -> Readings:
    machine = _started(here, VMS["local"], "local")
    yield from _beside_virsh(here, machine, f"local disks, {DISK_MB} MB", before)
    machine.do("status/stop")


def broken(here: Visit) -> Readings:
    """A silent network takes longest to detect."""
    machine, node = _started(here, 104, "shared"), here.first
    upid = node.post(f"{machine.path}/migrate", target="beta", online=1, bwlimit=10_000)
    sent = _transmitted(node)
    eventually("memory is sent", lambda: _transmitted(node) > sent + (20 << 20), SOON_S, pause_s=0.2)
    with faults.isolated(lab_of(here), "beta"):
        began_s = time.monotonic()
        outcome = node.task_end(upid, SOON_S)
        took_s = time.monotonic() - began_s
    assert outcome.endswith("still runs on alpha."), outcome
    here.await_online(len(here.nodes), list(here.nodes.values()), SOON_S)
    machine.do("status/stop")
    yield "the target is cut off: until the task has ended", took_s, "s", BROKEN_GOAL_S, ""


def replicated(here: Visit) -> Readings:
    """1 % of a full disk changes, in unaligned writes of 1 MiB. All traffic of the source counts, including the RAM."""
    size, offsets = REPLICATED_MIB << 20, random.Random(1)
    machine = Machine(here.first, 103).create(image=COUNTER, virtio1=f"local:{size / (1 << 30)},format=raw", start=0)
    disk = f"{LOCAL}/images/103/vm-103-disk-1.raw"
    here.first.command("qemu-io", "-f", "raw", "-c", f"write -P 7 0 {size}", disk, timeout_s=SOON_S).check_returncode()
    machine.do("status/start")
    here.first.post("/cluster/replication", id="103-0", type="local", target="beta", schedule="2099-01-01")
    for pattern, (mode, target) in enumerate((("live", "beta"), ("offline", "alpha")), start=1):
        source = machine.node
        eventually("the job has run", partial(_has_synced, machine), SOON_S, pause_s=0.5)
        for _ in range(REPLICATED_MIB // 100):
            write = f"write -P {pattern} {offsets.randrange(0, size - (1 << 20), 4096)} 1M"
            line = f'qemu-io -d /machine/peripheral/ua-virtio1/virtio-backend "{write}"'
            source.command("virsh", "qemu-monitor-command", "quire-103", "--hmp", line).check_returncode()
        if mode == "offline":
            machine.do("status/stop")
        before, began_s = _transmitted(source), time.monotonic()
        machine = machine.migrate(here[target])
        sent = _transmitted(source) - before
        beside = f"{sent / (1 << 20):.1f} of {REPLICATED_MIB} MiB in {time.monotonic() - began_s:.1f} s"
        yield f"replicated VM after a 1 % change, {mode}: data sent", 100 * sent / size, "%", 3, beside
    here.first.delete("/cluster/replication/103-0")


def _has_synced(machine: Machine) -> bool:
    status = machine.node.get(f"/nodes/{machine.node.name}/replication/{machine.vmid}-0/status")
    return bool(status["last_sync"]) and "pid" not in status


def _transmitted(node: Visited) -> int:
    links = json.loads(node.command("ip", "-json", "-stats", "link", "show", "type", "veth").stdout)
    return sum(link["stats64"]["tx"]["bytes"] for link in links)


def in_a_row(here: Visit) -> Readings:
    machine, nodes, faults = Machine(here.first, 102).create(image=COUNTER), list(here.nodes.values()), 0
    for number in range(1, IN_A_ROW + 1):
        machine = machine.migrate(nodes[number % len(nodes)])
        running = [name for name in here.nodes if machine.vmid in libvirt.machines(lab_of(here), name)]
        faults += running != [machine.node.name] or "lock" in machine.config()
    count, lost = machine.check()
    machine.do("status/stop")
    yield f"{IN_A_ROW} moves with a local disk: lost writes, doubles, locks", lost + faults, "", 0, f"{count} writes"


def emptied(here: Visit) -> Readings:
    machines = [Machine(here.first, 200 + number).create(storage="shared") for number in range(EMPTIED)]
    machines[-1].ask()
    began_s = time.monotonic()
    psutil.cpu_percent()
    machines[0].done(here.first.post("/nodes/alpha/maintenance"))
    idle, took_s = 100 - psutil.cpu_percent(), time.monotonic() - began_s
    yield f"emptying a node of {EMPTIED}, two at a time: processors idle", idle, "%", 25, f"{took_s:.1f} s"


def restarted(here: Visit) -> Readings:
    """The container itself notes the time at its end and at its start; the nodes share one clock."""
    containers.furnish(here)
    script = 'now() { cat /proc/uptime >>/times; }; trap "now; exit" PWR; now; while :; do sleep 9 & wait; done'
    one = containers.Container(here.first, 300).make(rootfs="local:8", memory=512, entrypoint=f"sh -c '{script}'")
    one.sh(f"head -c {CONTAINER_MB}000000 /dev/urandom >/content")
    for _, target in WAYS * (ROUNDS // 2):
        one = one.migrate(here[target])
    times = [float(line.split()[0]) for line in one.sh("cat /times").splitlines()]
    one.do("status/stop")
    stopped_s = statistics.median(start - end for end, start in zip(times[1::2], times[2::2], strict=True))
    yield f"container of {CONTAINER_MB} MB, local: stopped", stopped_s, "s", 2.5, f"median of {ROUNDS}"


def _started(here: Visit, vmid: int, storage: str) -> Machine:
    machine = Machine(here.first, vmid).create(
        storage=storage, image=ECHO, start=0, memory=RAM_MIB, net0=pings.NIC, scsi1=f"{storage}:1,format=qcow2"
    )
    if storage == "local":
        disk = f"{LOCAL}/images/{vmid}/vm-{vmid}-disk-1.qcow2"
        here.first.command("qemu-io", "-c", f"write -P 7 0 {DISK_MB}M", disk).check_returncode()
    machine.do("status/start")
    libvirt.fill_memory(libvirt.machines(lab_of(here), "alpha")[vmid], RAM_MIB, RAM_MIB // 2)
    return machine


def _beside_virsh(here: Visit, machine: Machine, name: str, before: Timing) -> Readings:
    """Quire goes first, because virsh leaves old images behind."""
    with pings.pinging(lab_of(here), "gamma") as replies:
        ours = _timed(here, machine.vmid, _by_quire, replies)
        with _without_config(machine):
            virsh = _timed(here, machine.vmid, _by_virsh, replies)
    change = f"{BASELINE} {before.total_s:.2f} s ({ours.total_s / before.total_s - 1:+.0%})"
    beside = f"virsh {virsh.total_s:.2f} s; {change}; medians of {ROUNDS}"
    yield f"{name}: total time", ours.total_s, "s", round(TIME_GOAL * virsh.total_s, 2), beside
    ours_ms, virsh_ms, before_ms = (1000 * each.downtime_s for each in (ours, virsh, before))
    beside = f"virsh {virsh_ms:.0f} ms; {BASELINE} {before_ms:.0f} ms ({ours_ms - before_ms:+.0f} ms)"
    yield f"{name}: downtime", ours_ms, "ms", round(virsh_ms + DOWNTIME_GOAL_MS), beside
    beside = "; ".join(
        f"{label} {each.daemons_s:.2f} of {each.cpu_s:.2f} s"
        for label, each in (("now", ours), ("virsh", virsh), (BASELINE, before))
    )
    yield f"{name}: the daemons' CPU time", 100 * ours.daemons_s / ours.cpu_s, "%", 10, beside


def _install_qemu_certificates(here: Visit) -> None:
    """For virsh. Without the parameters, QEMU would generate some for each migration."""
    authority = migration_authority.create((), "", datetime.now(UTC))
    generate = ["openssl", "genpkey", "-genparam", "-algorithm", "DH", "-pkeyopt", "group:ffdhe2048"]
    parameters = subprocess.run(generate, check=True, capture_output=True, text=True, timeout=SOON_S).stdout
    for name in WAYS[0]:
        issued, folder = migration_authority.issue(authority, name), lab_of(here).path(name, "/etc/pki/qemu")
        files = {"dh-params": parameters, "ca-cert": issued.authority}
        for end in ("server", "client"):
            files |= {f"{end}-cert": issued.certificate, f"{end}-key": issued.key}
        folder.mkdir(parents=True, exist_ok=True)
        for file, text in files.items():
            (folder / f"{file}.pem").write_text(text)


@contextlib.contextmanager
def _without_config(machine: Machine) -> Iterator[None]:
    """Quire would pause a VM that virsh has moved away from the node of its config."""
    config, aside = f"/etc/pve/nodes/{machine.node.name}/qemu-server/{machine.vmid}.conf", "/etc/pve/bench-config"
    machine.node.command("mv", config, aside).check_returncode()
    yield
    machine.node.command("mv", aside, config).check_returncode()


def _timed(here: Visit, vmid: int, move: Move, replies: pings.Replies) -> Timing:
    rows = []
    for way in WAYS * (ROUNDS // 2):
        migrate = move(here, vmid, *way)
        before, began_s = _cpu_s(here), time.monotonic()
        migrate()
        total_s, after = time.monotonic() - began_s, _cpu_s(here)
        replies.await_more()
        rows.append((total_s, replies.longest_gap_s(began_s), after[0] - before[0], after[1] - before[1]))
    totals, gaps, used, by_daemons = zip(*rows, strict=True)
    return Timing(statistics.median(totals), statistics.median(gaps), *map(statistics.mean, (used, by_daemons)))


def _cpu_s(here: Visit) -> tuple[float, float]:
    """Of all processes on the two nodes, and of the daemons and web servers among them. A process that has exited, such
    as a relay, counts only for the first."""
    pids = [pid for node in WAYS[0] for pid in lab_of(here).processes(node)]
    own = {each.pid for node in WAYS[0] for each in psutil.Process(here[node].pid).children(recursive=True)}
    own = {pid for pid in own if "python" in processes.command(pid)} | {here[node].pid for node in WAYS[0]}
    own_s = 0.0
    for pid in own:
        with contextlib.suppress(psutil.NoSuchProcess):
            own_s += sum(psutil.Process(pid).cpu_times()[:2])
    return sum(map(used_ticks, pids)) / TICKS_PER_S, own_s


def _there_and_back(here: Visit, machine: Machine, move: Move) -> None:
    for way in WAYS:
        move(here, machine.vmid, *way)()


def _write_p99_ms(here: Visit, meanwhile: Callable[[], object]) -> float:
    def latencies_s() -> Iterator[float]:
        for number in itertools.takewhile(lambda _: not done.wait(WRITE_EVERY_S), itertools.count()):
            began_s = time.monotonic()
            control.call({"method": "store.write", "path": f"bench-{number % 10}", "data": os.urandom(100)})
            yield time.monotonic() - began_s

    done, control = threading.Event(), BlockingClient(here.first.socket)
    with ThreadPoolExecutor(1) as thread:
        measured = thread.submit(lambda: list(latencies_s()))
        try:
            meanwhile()
        finally:
            done.set()
        return 1000 * statistics.quantiles(measured.result(), n=100)[-1]


def _by_quire(here: Visit, vmid: int, source: str, target: str) -> Callable[[], object]:
    """Polls the task on the control socket: twenty API calls a second would cost more than the migration."""
    node, control = here[source], BlockingClient(here[source].socket)

    def migrate() -> None:
        upid = node.post(f"{Machine(node, vmid).path}/migrate", target=target, online=1)
        status = {"method": "task.status", "upid": upid}
        eventually("the task has ended", lambda: control.call(status).get("end_time_s"), SOON_S, pause_s=0.05)
        log = " ".join(node.task_log(upid))
        assert "Sending directly" in log and "TASK OK" in log, log

    return migrate


def _by_virsh(here: Visit, vmid: int, source: str, target: str) -> Callable[[], object]:
    lab, address = lab_of(here), lab_of(here).management_address(target)
    near, far = (f"qemu+unix:///system?socket={lab.path(each, libvirt.SOCKET)}" for each in (source, target))
    command = (
        f"migrate-setmaxdowntime quire-{vmid} {PAUSE_S * 1000:.0f}; migrate quire-{vmid} {far} --live --unsafe"
        f" --auto-converge --migrateuri tcp://{address} --listen-address {address}"
        f" --tls --tls-destination {target}"
    )
    folder = f"{LOCAL}/images/{vmid}"
    if any(lab.path(source, folder).glob("*.qcow2")):
        command += " --copy-storage-all"
        lab.path(target, folder).mkdir(exist_ok=True)
        for number, size in enumerate((guest.SIZE, 1 << 30)):
            here[target].command(*f"qemu-img create -f qcow2 {folder}/vm-{vmid}-disk-{number}.qcow2 {size}".split())
    return partial(subprocess.run, ["virsh", "-q", "-c", near, command], check=True, timeout=SOON_S)
