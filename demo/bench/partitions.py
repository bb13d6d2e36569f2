"""The write outage after a partial partition, with healing and with plain corosync: `script/bench availability`."""

from __future__ import annotations

import tempfile
import time
from pathlib import Path

from demo import partitions
from demo.availability import protected_counter
from demo.bench.ui import Line
from demo.machines import furnish, lab_of
from demo.noise import noise
from demo.visitor import Visit, eventually, visit
from lab import faults

WATCH_S, PAUSE_S, STALL_S, VMID = 45.0, 0.2, 2.0, 100
CUTS = (("alpha", "beta"), ("alpha", "gamma"), ("beta", "gamma"))


def run_partitions(first_address: str, size: int) -> list[Line]:
    with (
        tempfile.TemporaryDirectory(prefix="quire-p") as state,
        visit(Path(state), size, "corosync", first_address, hypervisor="libvirt") as here,
        noise(f"QUIRE_DEMO={here.state}") as during,
    ):
        partitions.form_on_link(here)
        furnish(here)
        protected_counter(here, VMID)
        process = eventually("the guest's process", lambda: _guest_process(here), partitions.SOON_S)
        healed = [_outage_s(here, *pair) for pair in CUTS]
        restarts = int(_guest_process(here) != process)
        here.first.delete(f"/cluster/ha/resources/{VMID}")
        here.first.put("/cluster/options", **{"partition-healing": 0})
        plain = [_outage_s(here, *pair) for pair in CUTS]
    note = f"{_listed(healed)}; plain corosync {_listed(plain)}"
    return [
        Line(f"partial partition of {size} nodes → stable writes", max(healed), "s", 20, during.foreign_share, note),
        Line("… HA guests restarted on the majority", restarts, "", 0),
    ]


def _outage_s(here: Visit, one: str, other: str) -> float:
    """From the cut until the last failed or stalled write on a node that reaches all others."""
    writer = next(node for name, node in here.nodes.items() if name not in (one, other))
    faults.cut(lab_of(here), [one], [other])
    cut_s = stable_s = time.monotonic()
    is_failing = False
    while time.monotonic() < cut_s + WATCH_S:
        was_failing, is_failing = is_failing, not partitions.accepts_write(writer, STALL_S)
        if was_failing or is_failing:
            stable_s = time.monotonic()
        time.sleep(PAUSE_S)
    partitions.repair(here)
    return min(stable_s - cut_s, WATCH_S)


def _guest_process(here: Visit) -> list[int]:
    return [pid for pid, command in lab_of(here).processes("alpha").items() if f"guest=quire-{VMID}," in command]


def _listed(outages_s: list[float]) -> str:
    return " / ".join(f"{each:.1f} s" if each < WATCH_S else f"over {WATCH_S:g} s" for each in outages_s)
