"""File restore over HTTPS, beside guestfish on the same backup: `script/bench keep --only files`."""

from __future__ import annotations

import os
import re
import statistics
import subprocess
import tempfile
from pathlib import Path

import psutil

from cluster.hypervisor.kvm import runs_guests
from demo import backups
from demo.bench.keep import timed
from demo.bench.ui import Line
from demo.machines import Machine
from demo.noise import noise
from demo.visitor import Visited, visit
from lab import guestfish

FILE_MIB, ENTRIES, ROUNDS = 512, 1000, 3


def run_file_restore(first_address: str) -> list[Line]:
    guestfish.prepare()
    with (
        tempfile.TemporaryDirectory(prefix="quire-f") as folder,
        visit(Path(folder, "state"), 1, "loopback", first_address, hypervisor="simulated") as here,
    ):
        node, kvm = here.first, runs_guests()
        volume = _back_up(node, Path(folder, "tree"))

        def list_s(path: str) -> float:
            return timed(lambda: backups.list_files(node, node.name, volume, path))

        with noise(f"QUIRE_DEMO={here.state}") as during:
            start_s = list_s("/scsi0")
            listing_s = statistics.median(list_s(f"/scsi0/disk/{each}") for each in range(ROUNDS))
            ours = FILE_MIB / statistics.median(timed(lambda: _download(node, volume)) for _ in range(ROUNDS))
            (vm,) = (each for each in psutil.Process(node.pid).children(recursive=True) if "qemu" in each.name())
            memory_mib = vm.memory_info().rss / 2**20
            image = Path(backups.path_of(node, volume), "scsi0.0.qcow2")
            printed = guestfish.run(image, "drop-caches 3\ntime download /large /dev/null\n" * ROUNDS, kvm=kvm)
    theirs = FILE_MIB / statistics.median(map(float, re.findall(r"elapsed time: ([0-9.]+)", printed)))
    share, rates = during.foreign_share, f"{ours:.0f} and {theirs:.0f} MiB/s"
    started = f"the VM started in {start_s:.1f} s, {'on KVM' if kvm else 'emulated'}"
    return [
        Line(f"file restore, list {ENTRIES} files", listing_s, "s", 0.5, share, started),
        Line("file restore, rate beside guestfish", ours / theirs, "×", 0.5, share, rates, at_least=True),
        Line("file restore, QEMU's memory", memory_mib, "MiB", 512, share),
    ]


def _back_up(node: Visited, tree: Path) -> str:
    for number in range(ROUNDS):
        (tree / str(number)).mkdir(parents=True)
        for entry in range(ENTRIES):
            (tree / f"{number}/file-{entry}").touch()
    with (tree / "large").open("wb") as file:
        file.writelines(os.urandom(1 << 20) for _ in range(FILE_MIB))
    machine = Machine(node, 100)
    machine.done(node.post(f"/nodes/{node.name}/qemu", vmid=100, scsi0="local:1,format=raw"))
    disk = backups.path_of(node, node.get(f"{machine.path}/config")["scsi0"])
    subprocess.run(["mkfs.ext4", "-qF", "-d", tree, disk], check=True)
    return str(backups.back_up(machine)["volid"])


def _download(node: Visited, volume: str) -> None:
    with backups.open_download(node, node.name, volume, "/scsi0/disk/large") as response:
        assert sum(map(len, iter(lambda: response.read(1 << 20), b""))) == FILE_MIB << 20
