"""A VM on Ceph RBD beside plain QEMU and the `rbd` command, on one local Ceph cluster: `script/bench storage`.

The lab's guest cannot time its I/O. Requests go to its disk through QEMU's monitor, and QEMU's counters time them.
"""

from __future__ import annotations

import contextlib
import json
import statistics
import subprocess
import tempfile
from collections.abc import Callable, Iterator
from functools import partial
from pathlib import Path
from typing import Any

from cluster.storage.ceph.connection import binding
from demo.bench.keep import finish, monitor, timed
from demo.bench.ui import Line, Readings
from demo.machines import Machine, furnish, lab_of
from demo.noise import noise
from demo.visitor import Visited, eventually, visit
from lab.ceph import POOL, USER, Ceph

ROUNDS, VOLUMES = 7, 1000
LOADS = {
    "4 MiB writes": ("wr", [f"aio_write -q -P 1 {each * 4}M 4M" for each in range(32)]),
    "4 MiB reads": ("rd", [f"aio_read -q {each * 4}M 4M" for each in range(32)]),
    "4 KiB writes": ("wr", [f"aio_write -q -P 2 {each * 37 % 128}M 4k" for each in range(100)]),
}
Monitor = Callable[[str, dict[str, Any]], Any]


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
            rates, times = list(_guest_io(node, ceph)), list(_operations(node, ceph))
    return [Line(*each[:4], during.foreign_share, each[4], at_least=each in rates) for each in (*rates, *times)]


def _guest_io(node: Visited, ceph: Ceph) -> Readings:
    machine = Machine(node, 100).create(scsi1="ceph:1")
    with _plain_qemu(ceph, "vm-100-disk-0") as plain:
        for name, (counter, commands) in LOADS.items():
            both = (partial(monitor, machine), plain)
            rounds = [[_io_time_s(each, counter, commands) for each in both] for _ in range(ROUNDS)]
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


def _io_time_s(ask: Monitor, counter: str, commands: list[str]) -> float:
    def run(command: str) -> None:
        for each in (command, "aio_flush"):
            ask("human-monitor-command", {"command-line": f'qemu-io -d ua-scsi1 "{each}"'})

    def total_s() -> float:
        disk = next(each for each in ask("query-blockstats", {}) if each.get("qdev") == "ua-scsi1")
        return float(disk["stats"][f"{counter}_total_time_ns"]) / 1e9

    run("aio_write -q 512M 4k")  # takes the image's lock from the other QEMU
    before_s = total_s()
    for command in commands:
        run(command)
    return total_s() - before_s


@contextlib.contextmanager
def _plain_qemu(ceph: Ceph, image: str) -> Iterator[Monitor]:
    drive = f"file=rbd:{POOL}/{image}:conf={ceph.conf},format=raw,cache=none,if=none,id=disk"
    devices = ("-device", "virtio-scsi-pci", "-device", "scsi-hd,drive=disk,id=ua-scsi1")
    command = ["qemu-system-x86_64", "-nodefaults", "-display", "none", "-m", "32", "-qmp", "stdio", "-drive", drive]
    with subprocess.Popen([*command, *devices], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as qemu:

        def ask(name: str, arguments: dict[str, Any]) -> Any:
            print(json.dumps({"execute": name, "arguments": arguments}), file=qemu.stdin, flush=True)
            answers = (json.loads(line) for line in qemu.stdout or ())
            return next(each for each in answers if {"return", "error"} & each.keys())["return"]

        try:
            ask("qmp_capabilities", {})
            yield ask
        finally:
            qemu.terminate()
