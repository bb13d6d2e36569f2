"""Deploys Ceph on three nodes with its default timings, and measures the selected figures on that cluster."""

from __future__ import annotations

import statistics
import tempfile
import time
from collections.abc import Collection
from pathlib import Path

from demo import ceph, connections
from demo.bench.ceph import native
from demo.bench.ceph.update import longest_write
from demo.bench.keep import timed
from demo.bench.ui import Line, Readings
from demo.machines import lab_of
from demo.noise import TICKS_PER_S, family, noise, used_ticks
from demo.visitor import Visit, eventually, visit
from lab.ceph_tools import CephTools

FIGURES = ("deploy", "idle", "page", "update")
ROUNDS, SETTLE_S, IDLE_S = 15, 20, 60


def run_ceph(figures: Collection[str]) -> list[Line]:
    with (
        tempfile.TemporaryDirectory(prefix="quire-c") as state,
        visit(Path(state), 3, "corosync", hypervisor="libvirt", options=("--ceph-disks", "1")) as here,
    ):
        here.form()
        with noise(f"QUIRE_DEMO={here.state}") as during:
            readings = list(_measure(here, figures))
        # Daemons that a power-on starts lack the demo's tag, and would count as noise.
        readings += longest_write(here) if "update" in figures else ()
    return [Line(*each[:4], during.foreign_share, each[4]) for each in readings]


def _measure(here: Visit, figures: Collection[str]) -> Readings:
    before = _idle_percent(here) if "idle" in figures else {}
    native_s = native.deployment_s() if "deploy" in figures else 0
    ours_s = timed(lambda: _deploy(here))
    if "deploy" in figures:
        yield "Ceph deployment, beside manual", ours_s / native_s, "×", 1, f"{ours_s:.1f} s and {native_s:.1f} s"
    if "idle" in figures:
        pairs = [(before[name], percent) for name, percent in _idle_percent(here).items()]
        note = "each node's daemon, workers and corosync: " + ", ".join(f"{old:.2f} to {new:.2f}" for old, new in pairs)
        yield "idle Ceph monitoring, busiest node", max(new - old for old, new in pairs), "%", 1, note
    if "page" in figures:
        yield from _page(here)


def _deploy(here: Visit) -> None:
    ceph.begin_deployment(here.first)
    ceph.finish_operation(here.first)
    ceph.await_storage(here)
    eventually("Ceph is clean", CephTools(lab_of(here), here.first.name).is_clean, ceph.SOON_S, pause_s=1)


def _idle_percent(here: Visit) -> dict[str, float]:
    """Of one core. Ceph's daemons are detached, so they do not count."""

    def ticks() -> dict[str, int]:
        return {name: sum(map(used_ticks, family(node.pid))) for name, node in here.nodes.items()}

    time.sleep(SETTLE_S)
    before = ticks()
    time.sleep(IDLE_S)
    return {name: 100 * (used - before[name]) / TICKS_PER_S / IDLE_S for name, used in ticks().items()}


def _page(here: Visit) -> Readings:
    node, tools = here.first, CephTools(lab_of(here), here.first.name)
    headers = {"Cookie": "=".join(node.browser_cookie())}

    def load() -> None:
        answer = connections.request(node.url, "GET", "/datacenter/ceph", None, headers, keep=False, timeout_s=30)
        assert answer.status == 200 and b"osd.2" in answer.body

    rounds = [(timed(load), timed(lambda: tools.run("ceph", "status"))) for _ in range(ROUNDS)]
    ours_s, native_s = map(statistics.median, zip(*rounds, strict=True))
    yield "Ceph page, beside ceph status", ours_s / native_s, "×", 0.5, f"{ours_s:.3f} s and {native_s:.3f} s"
