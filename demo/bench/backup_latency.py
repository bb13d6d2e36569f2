"""A guest's write latency during a backup to a slow device, beside QEMU's own jobs: `script/bench keep --only latency`.

The lab's guest cannot time its writes, so QEMU's monitor issues them, and QEMU's histogram times them.
"""

from __future__ import annotations

import contextlib
import random
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from functools import partial
from itertools import chain
from pathlib import Path
from statistics import median
from typing import Any

from demo import backups
from demo.bench import monitors
from demo.bench.keep import DATA_MIB, vm_with_data
from demo.bench.monitors import Monitor
from demo.bench.ui import Line
from demo.machines import LOCAL, Machine, furnish
from demo.noise import noise
from demo.visitor import Visited, eventually, visit

ROUNDS, WRITES, WRITING_S_MAX, PAUSE_S, WAIT_S = 3, 800, 15.0, 0.002, 120
RATE_MIB_S, GOAL = 50, 1.2
BOUNDS_NS = [round(20_000 * 1.04**step) for step in range(350)]
TARGET = "/mnt/target"


def run_backup_latency(first_address: str) -> list[Line]:
    with (
        tempfile.TemporaryDirectory(prefix="quire-k") as state,
        visit(Path(state), 1, "corosync", first_address, hypervisor="libvirt") as here,
    ):
        here.form()
        furnish(here)
        machine = vm_with_data(here.first)
        with noise(f"QUIRE_DEMO={here.state}") as during, monitors.of_vm(machine) as monitor:
            p99_ms = _measure(machine, monitor)
    better = min("QEMU", "QEMU with fleecing", key=p99_ms.__getitem__)
    note = ", ".join(f"{name} {each:.2f} ms" for name, each in p99_ms.items())

    def ratio(name: str, case: str, other: str, note: str = "") -> Line:
        return Line(name, p99_ms[case] / p99_ms[other], "×", GOAL, during.foreign_share, note)

    return [
        ratio("write latency during a backup, p99, beside QEMU's better job", "Quire", better, note),
        ratio("… with a target that is ten times slower", "slower target", "Quire"),
        ratio("… with a target that hangs", "hanging target", "Quire"),
    ]


def _measure(machine: Machine, monitor: Monitor) -> dict[str, float]:
    node, chance = machine.node, random.Random(1)
    cases: dict[str, Callable[[], contextlib.AbstractContextManager[object]]] = {
        "no backup": contextlib.nullcontext,
        "QEMU": partial(_qemu_job, node, monitor, fleecing=False),
        "QEMU with fleecing": partial(_qemu_job, node, monitor, fleecing=True),
        "Quire": partial(_quire_backup, machine, RATE_MIB_S),
        "slower target": partial(_quire_backup, machine, RATE_MIB_S / 10),
        "hanging target": partial(_quire_backup, machine, RATE_MIB_S, hangs=True),
    }
    node.post("/storage", storage="target", type="dir", path=TARGET, content="backup", is_mountpoint=1)
    rounds: dict[str, list[float]] = {name: [] for name in cases}
    for _ in range(ROUNDS):
        for name, case in cases.items():
            _run(node, "sync")
            with case():
                rounds[name].append(_p99_ms(monitor, chance))
            print(f"bench: {name}: {rounds[name][-1]:.2f} ms", file=sys.stderr)
    return {name: median(each) for name, each in rounds.items()}


@contextlib.contextmanager
def _throttled_target(node: Visited, rate_mib_s: float) -> Iterator[str]:
    """An ext4 file system at TARGET. Its device is in memory, so that it shares no queue with the guest's disk.

    Yields the ID of the process that serves the device."""
    image, device = "/dev/shm/quire-bench-target", f"{TARGET}.device"
    _run(node, "mkdir", "-p", TARGET)
    _run(node, "touch", device)
    _run(node, "mkfs.ext4", "-qF", "-E", "lazy_itable_init=0", image, f"{3 * DATA_MIB}M")
    options = {
        "--object": f"throttle-group,id=limit,x-bps-write={round(rate_mib_s * 2**20)}",
        "--blockdev": f"throttle,node-name=slow,throttle-group=limit,file.driver=file,file.filename={image}",
        "--export": f"fuse,id=device,node-name=slow,mountpoint={device},writable=on",
    }
    _run(node, "qemu-storage-daemon", "--daemonize", "--pidfile", f"{device}.pid", *chain(*options.items()))
    with contextlib.ExitStack() as stack:
        stack.callback(_run, node, "rm", image)
        server = _run(node, "cat", f"{device}.pid").strip()
        stack.callback(eventually, "the server exits", lambda: node.command("kill", "-0", server).returncode, WAIT_S)
        stack.callback(_run, node, "kill", server)
        _run(node, "mount", "-o", "loop", device, TARGET)
        stack.callback(
            eventually, "the target is unused", lambda: not node.command("umount", TARGET).returncode, WAIT_S
        )
        _run(node, "chmod", "777", TARGET)
        yield server


@contextlib.contextmanager
def _quire_backup(machine: Machine, rate_mib_s: float, *, hangs: bool = False) -> Iterator[None]:
    node = machine.node
    with _throttled_target(node, rate_mib_s) as server:
        eventually("the storage is active", lambda: node.get("/nodes/alpha/storage/target/status")["active"], WAIT_S)
        upid = backups.begin(machine, storage="target")
        eventually("the data is being copied", lambda: _run(node, "find", TARGET, "-name", "scsi1.*"), WAIT_S)
        _run(node, "kill", "-STOP" if hangs else "-CONT", server)
        try:
            yield
        finally:
            _run(node, "kill", "-CONT", server)
        if node.get(f"/nodes/alpha/tasks/{upid}/status")["status"] != "running":
            raise RuntimeError("The backup ended before the writes did.")
        node.delete(f"/nodes/alpha/tasks/{upid}")
        node.task_end(upid, WAIT_S)


@contextlib.contextmanager
def _qemu_job(node: Visited, monitor: Monitor, *, fleecing: bool) -> Iterator[None]:
    """`blockdev-backup` of the disk. With fleecing, as in Proxmox VE, overwritten data first goes to a local buffer."""
    disk = next(each["inserted"] for each in monitor.execute("query-block") if each.get("qdev") == monitors.DISK)
    source, size = disk["node-name"], disk["image"]["virtual-size"]
    with _throttled_target(node, RATE_MIB_S), contextlib.ExitStack() as stack:

        def add_node(name: str, **options: object) -> str:
            monitor.execute("blockdev-add", {"node-name": name, **options})
            stack.callback(monitor.execute, "blockdev-del", {"node-name": name})
            return name

        def add_image(name: str, folder: str) -> str:
            path = f"{folder}/{name}.qcow2"
            _run(node, "qemu-img", "create", "-q", "-f", "qcow2", path, str(size))
            _run(node, "chmod", "666", path)
            stack.callback(_run, node, "rm", path)
            file = {"driver": "file", "filename": path, "cache": {"direct": True}}
            return add_node(name, driver="qcow2", file=file)

        def start_job(device: str, target: str, sync: str) -> None:
            job = {"job-id": target, "device": device, "target": target, "filter-node-name": f"before-{target}"}
            monitor.execute("blockdev-backup", job | {"sync": sync})
            stack.callback(_cancel, monitor, target)

        if fleecing:
            start_job(source, add_image("buffer", LOCAL), "none")
            source = add_node("snapshot", driver="snapshot-access", file="before-buffer")
        start_job(source, add_image("target", TARGET), "full")
        yield


def _cancel(monitor: Monitor, job: str) -> None:
    def has_ended() -> bool:
        return all(each["id"] != job for each in monitor.execute("query-jobs"))

    monitor.execute("job-cancel", {"id": job})  # fails if the job has ended before the writes did
    eventually(f"the job {job} ends", has_ended, WAIT_S)


def _p99_ms(monitor: Monitor, chance: random.Random) -> float:
    """Of random 4 KiB writes, one at a time. `aio_flush` would also wait for the backup's requests, and delay them."""
    monitor.execute("block-latency-histogram-set", {"id": monitors.DISK, "boundaries": BOUNDS_NS})
    bins: Any = [0]
    end_s = time.monotonic() + WRITING_S_MAX
    while (done := sum(bins)) < WRITES and time.monotonic() < end_s:
        monitor.io(f"aio_write -q {chance.randrange(DATA_MIB << 8) << 12} 4k")
        while sum(bins) == done:
            if time.monotonic() > end_s + WAIT_S:
                raise RuntimeError("A write of the guest hangs.")
            time.sleep(PAUSE_S)
            bins = monitor.counters()["wr_latency_histogram"]["bins"]
    step = next(step for step in range(len(bins)) if sum(bins[: step + 1]) >= 0.99 * sum(bins))
    return BOUNDS_NS[min(step, len(BOUNDS_NS) - 1)] / 1e6


def _run(node: Visited, *command: str) -> str:
    ran = node.command(*command, timeout_s=WAIT_S)
    assert ran.returncode == 0, ran.stderr
    return ran.stdout
