"""A VM on Ceph RBD beside plain QEMU and the `rbd` command, on one local Ceph cluster: `script/bench storage`.

The lab's guest cannot time its I/O. Requests go to its disk through QEMU's monitor, and QEMU's counters time them.
"""

from __future__ import annotations

import statistics
import tempfile
import time
from collections.abc import Callable
from functools import partial
from pathlib import Path

from cluster.storage.ceph.connection import binding
from demo.bench import monitors
from demo.bench.keep import finish, timed
from demo.bench.silent_storage import response_times
from demo.bench.ui import Line, Readings
from demo.machines import Machine, furnish, lab_of
from demo.noise import noise
from demo.visitor import Visited, eventually, visit
from lab.ceph import POOL, USER, Ceph

ROUNDS, VOLUMES, PAUSE_S = 7, 1000, 0.01
LOADS = {
    "4 MiB writes": ("wr", [f"aio_write -q -P 1 {each * 4}M 4M" for each in range(32)]),
    "4 MiB reads": ("rd", [f"aio_read -q {each * 4}M 4M" for each in range(32)]),
    "4 KiB writes": ("wr", [f"aio_write -q -P 2 {each * 37 % 128}M 4k" for each in range(100)]),
}


def run_storage(first_address: str) -> list[Line]:
    with (
        tempfile.TemporaryDirectory(prefix="quire-s") as state,
        tempfile.TemporaryDirectory(prefix="quire-ceph") as folder,
        visit(Path(state), 1, "corosync", first_address, hypervisor="libvirt") as here,
        Ceph(Path(folder), lab_of(here).outside_address) as ceph,
    ):
        here.form()
        furnish(here)
        node, access = here.first, {"monhost": ceph.address, "username": USER, "keyring": ceph.keyring()}
        node.post("/storage", storage="ceph", type="rbd", pool=POOL, **access)
        eventually("it is active", lambda: node.get("/nodes/alpha/storage/ceph/status")["active"], 60)
        with noise(f"QUIRE_DEMO={here.state}") as during:
            rates, times = [*_guest_io(node, ceph)], [*response_times(node, ceph), *_operations(node, ceph)]
    return [Line(*each[:4], during.foreign_share, each[4], at_least=each in rates) for each in (*rates, *times)]


def _guest_io(node: Visited, ceph: Ceph) -> Readings:
    machine = Machine(node, 100).create(scsi1="ceph:1")
    drive = f"file=rbd:{POOL}/vm-100-disk-0:conf={ceph.conf},format=raw,cache=none,if=none,id=disk"
    devices = ("-device", "virtio-scsi-pci", "-device", f"scsi-hd,drive=disk,id={monitors.DISK}")
    with monitors.of_vm(machine) as ours, monitors.plain_qemu(node, "-drive", drive, *devices) as plain:
        for name, (counter, commands) in LOADS.items():
            rounds = [[_io_time_s(each, counter, commands) for each in (ours, plain)] for _ in range(ROUNDS)]
            ours_s, its_s = map(statistics.median, zip(*rounds, strict=True))
            yield f"{name}, rate beside QEMU", its_s / ours_s, "×", 0.95, f"{ours_s:.3f} s and {its_s:.3f} s"
    machine.do("status/stop")


def _operations(node: Visited, ceph: Ceph) -> Readings:
    def compared(name: str, ours: Callable[[int], object], its: Callable[[int], object]) -> Readings:
        rounds = [(timed(partial(ours, each)), timed(partial(its, each))) for each in range(ROUNDS)]
        ours_s, its_s = map(statistics.median, zip(*rounds, strict=True))
        yield name, ours_s, "s", round(its_s + 0.5, 2), f"rbd takes {its_s:.2f} s"

    machine, template = (Machine(node, vmid).create(scsi0="ceph:1", start=int(vmid == 101)) for vmid in (101, 102))
    template.do("template")
    yield from compared(
        "snapshot of a running VM",
        lambda n: finish(node, node.post(f"{machine.path}/snapshot", snapname=f"ours{n}")),
        lambda n: ceph.rbd("snap", "create", "--no-progress", f"{POOL}/vm-101-disk-0@its{n}"),
    )
    yield from compared(
        "linked clone",
        lambda n: finish(node, node.post(f"{template.path}/clone", newid=200 + n)),
        lambda n: ceph.rbd("clone", f"{POOL}/base-102-disk-0@__base__", f"{POOL}/its{n}"),
    )
    with ceph.open_pool() as pool:
        for number in range(VOLUMES):
            binding("rbd").RBD().create(pool, f"vm-{1000 + number}-disk-0", 1 << 30, old_format=False)
    listing_s = statistics.median(timed(lambda: node.get("/nodes/alpha/storage/ceph/content")) for _ in range(ROUNDS))
    yield (
        f"listing {VOLUMES} volumes",
        listing_s,
        "s",
        1,
        f"rbd ls -l takes {timed(lambda: ceph.rbd('ls', '-l', POOL)):.1f} s",
    )


def _io_time_s(monitor: monitors.Monitor, counter: str, commands: list[str]) -> float:
    def run(*commands: str) -> float:
        for command in commands:
            monitor.io(command)
            time.sleep(PAUSE_S)  # so that the next command, which passes through libvirt, does not compete with it
            monitor.io("aio_flush")
        return float(monitor.counters()[f"{counter}_total_time_ns"]) / 1e9

    before_s = run("aio_write -q 512M 4k")  # takes the image's lock from the other QEMU
    return run(*commands) - before_s
