"""Chart history for the showcase: written into the nodes' archives before they start, from the same simulated load."""

from __future__ import annotations

import shutil
import time
from collections.abc import Iterator, Sequence
from pathlib import Path

from cluster.hypervisor.simulated_load import Workload
from cluster.node.guests.status.usage_history import COLUMNS
from cluster.node.metrics.archive import HALF_HOUR, MINUTE, SHAPES, Archive
from cluster.node.simulation.hardware import SimulatedServer
from demo.sample_guests import Guest

DAY_S = 86400
HISTORY_S = 7 * DAY_S
NODES, GUESTS = "archive", "machine-archive"  # below a node's state directory


def write_guests(state: Path, guests: Sequence[Guest]) -> None:
    """The history of the guests of one node, up to now. Existing history is continued."""
    archive, now_s = Archive(state / GUESTS, lambda _: None, time.time, COLUMNS), time.time()
    steps = list(_steps(state / GUESTS, now_s))
    for guest in guests:
        workload = _workload(guest)
        for start_s, length_s in steps:
            used = workload.between(start_s, start_s + length_s)
            values = {
                "cpu": used.cpu_s / length_s,
                "mem": workload.memory_used(start_s),
                "memhost": guest.memory_mib << 20,
                "netin": used.net_in / length_s,
                "netout": used.net_out / length_s,
                "diskread": used.disk_read / length_s,
                "diskwrite": used.disk_written / length_s,
            }
            archive.add(str(guest.vmid), start_s, values)
    state.mkdir(mode=0o750, parents=True, exist_ok=True)
    archive.keep(SHAPES)


def write_nodes(states: dict[str, Path], guests: dict[str, list[Guest]], seed: int) -> None:
    """Every node keeps the history of all nodes. `states` and `guests` are by node."""
    first, *others = states.values()
    archive = Archive(first / NODES, lambda _: None, time.time)
    steps = list(_steps(first / NODES, time.time()))
    for name, hosted in guests.items():
        server, workloads = SimulatedServer(name, seed), [_workload(each) for each in hosted]
        memory = sum(each.memory_mib << 20 for each in hosted)
        for start_s, length_s in steps:
            cores = sum(each.between(start_s, start_s + length_s).cpu_s for each in workloads) / length_s
            archive.add(name, start_s, server.sample_with_guests(start_s, cores, memory).values)
    first.mkdir(mode=0o750, parents=True, exist_ok=True)
    archive.keep(SHAPES)
    for state in others:
        state.mkdir(mode=0o750, parents=True, exist_ok=True)
        shutil.copytree(first / NODES, state / NODES, dirs_exist_ok=True)


def _workload(guest: Guest) -> Workload:
    return Workload(guest.vmid, guest.cores, guest.memory_mib << 20)


def _steps(archive: Path, now_s: float) -> Iterator[tuple[int, int]]:
    """Start and length of each step since the archive was last written: minutes for a day, half hours before."""
    written_s = max((each.stat().st_mtime for each in archive.glob("*.rings")), default=0.0)
    start_s = int(max(written_s, now_s - HISTORY_S)) // HALF_HOUR.step_s * HALF_HOUR.step_s
    while start_s < now_s:
        length_s = HALF_HOUR.step_s if start_s + HALF_HOUR.step_s < now_s - DAY_S else MINUTE.step_s
        yield start_s, length_s
        start_s += length_s
