"""Restoring a `.vma.zst` and importing an OVA, beside zstd and qemu-img: `script/bench import`.

Quire's time runs from the API call to the end of its task, which has synced the disk. So the peers sync too.
Each round also starts with a sync, or it would pay for deleting the previous round's file.
"""

from __future__ import annotations

import contextlib
import os
import statistics
import subprocess
import tempfile
import time
from pathlib import Path

import psutil

from cluster.control.blocking import BlockingClient
from demo.bench.ui import Line, Readings
from demo.noise import noise
from demo.visitor import Visited, eventually, visit
from lab.appliances import BACKUP, VMDK, pack_ova, pack_vma

ROUNDS_BY_MIB = {512: 5, 5120: 1}
LONG_S, POLL_S, SAMPLE_S = 1800, 0.02, 0.25


def run_imports(first_address: str) -> list[Line]:
    with (
        tempfile.TemporaryDirectory(prefix="quire-i") as state,
        visit(Path(state), 1, "loopback", first_address) as here,
        noise(f"QUIRE_DEMO={here.state}") as during,
    ):
        node, folder = here.first, Path(state, "files")
        for name in ("dump", "import"):
            (folder / name).mkdir(parents=True)
        node.post("/storage", storage="bench", type="dir", path=str(folder), content="images,backup,import")
        eventually("the storage is active", lambda: node.get("/nodes/alpha/storage/bench/status")["active"], 60)
        readings = [each for mib in ROUNDS_BY_MIB for each in _measure(node, folder, mib)]
    return [Line(*each[:4], during.foreign_share, each[4]) for each in readings]


def _measure(node: Visited, folder: Path, mib: int) -> Readings:
    disk, output = folder / "disk.raw", folder / "peer.raw"
    with disk.open("wb") as file:  # no holes, and it compresses to a half
        for _ in range(mib * 256):
            file.write(os.urandom(2048) * 2)
    config = {"qemu-server.conf": "scsi0: old:vm-900-disk-0\n"}
    backup = pack_vma(config, {"drive-scsi0": disk}, folder / f"dump/{BACKUP}.zst")
    pack_ova(disk, folder / "import/web.ova")
    disk.unlink()
    idle_mib = _memory_mib(node.pid)
    restore = {"archive": f"bench:backup/{backup.name}", "storage": "bench"}
    ova = {"scsi0": "bench:0,format=raw,import-from=bench:import/web.ova/web_disk.vmdk"}
    for name, goal, parameters, peer in (
        (".vma.zst", 1 / 0.85, restore, ["zstd", "-qd", str(backup), "-o"]),
        ("OVA", 1.2, ova, ["qemu-img", "convert", "-O", "raw", f"{folder}/import/{VMDK}"]),
    ):
        rounds = [(*_create(node, parameters), _peer_s(peer, output)) for _ in range(ROUNDS_BY_MIB[mib])]
        own_s, peer_s = (statistics.median(each[column] for each in rounds) for column in (0, 2))
        yield (
            f"{name}, {mib} MiB: time beside {peer[0]}",
            own_s / peer_s,
            "x",
            goal,
            f"{own_s:.2f} s and {peer_s:.2f} s",
        )
        yield f"{name}, {mib} MiB: memory above idle", max(each[1] for each in rounds) - idle_mib, "MiB", 100, "PSS"


def _create(node: Visited, parameters: dict[str, str]) -> tuple[float, float]:
    """The seconds, and the highest memory use in MiB."""
    os.sync()
    began_s = sampled_s = time.monotonic()
    upid, daemon, peak_mib = node.post("/nodes/alpha/qemu", vmid=100, **parameters), BlockingClient(node.socket), 0.0
    request = {"method": "task.status", "upid": upid}
    while (task := daemon.call(request))["end_time_s"] is None and sampled_s < began_s + LONG_S:
        if time.monotonic() > sampled_s + SAMPLE_S:
            peak_mib, sampled_s = max(peak_mib, _memory_mib(node.pid)), time.monotonic()
        time.sleep(POLL_S)
    took_s = time.monotonic() - began_s
    if task["status"] != "OK":
        raise RuntimeError(f"The import failed: {task['status']}")
    node.task_end(node.delete("/nodes/alpha/qemu/100?for-good=1"))
    return took_s, peak_mib


def _peer_s(command: list[str], output: Path) -> float:
    os.sync()
    began_s = time.monotonic()
    subprocess.run([*command, output], check=True, timeout=LONG_S)
    subprocess.run(["sync", output], check=True, timeout=LONG_S)
    took_s = time.monotonic() - began_s
    output.unlink()
    return took_s


def _memory_mib(pid: int) -> float:
    total = 0
    for process in (daemon := psutil.Process(pid), *daemon.children(recursive=True)):
        with contextlib.suppress(psutil.Error):  # it has just exited
            total += process.memory_full_info().pss
    return total / 2**20
