"""A rolling update, and failover with a witness node, on real corosync and libvirt: `script/bench operations`.

apt is simulated, and a reboot is a power cycle of the node's namespaces. Their times are subtracted anyway.
"""

from __future__ import annotations

import statistics
import subprocess
import tempfile
import time
from functools import partial
from pathlib import Path

from cluster.control.blocking import BlockingClient
from cluster.control.task_requests import ClusterTasks
from demo.availability import SOON_S, boot, protected_counter, runs_on
from demo.bench.availability import VMID, median_failover_s
from demo.bench.ui import Line, Readings
from demo.machines import LOCAL, Machine, furnish, lab_of
from demo.noise import noise, pss_mib
from demo.visitor import Visit, visit
from lab import guest, pings

ROLLING, POLL_S, MIGRATIONS = "/cluster/updates/rolling", 0.1, 6
SETTLE_S = 60
EXCLUDED_TASKS = ("qmigrate", "aptupdate", "aptupgrade")


def run_operations(first_address: str) -> list[Line]:
    with (
        tempfile.TemporaryDirectory(prefix="quire-o") as state,
        visit(Path(state), 3, "corosync", first_address, hypervisor="libvirt") as here,
        noise(f"QUIRE_DEMO={here.state}") as during,
    ):
        here.form()
        furnish(here)
        readings = [*_rolling_update(here), *_witness(here)]
    return [Line(*each[:4], during.foreign_share, each[4]) for each in readings]


def _rolling_update(here: Visit) -> Readings:
    lab = lab_of(here)
    pings.connect(lab)
    guest.build(lab.path("alpha", f"{LOCAL}/import/echo.raw"), "echo.s")
    machine = Machine(here.first, 200).create(storage="shared", image="local:import/echo.raw", net0=pings.NIC)
    with pings.pinging(lab, "gamma") as replies:  # a node's network outlasts its power cycle
        gaps_s = []
        for name in ("beta", "alpha") * (MIGRATIONS // 2):
            began_s = time.monotonic()
            machine = machine.migrate(here[name])
            gaps_s.append(replies.longest_gap_s(began_s))
        began_s = time.monotonic()
        here.first.post(ROLLING)
        excluded_s = _follow(here)
        total_s = time.monotonic() - began_s
        replies.await_more()
        gap_s = replies.longest_gap_s(began_s)
    machine.do("status/stop")
    yield "rolling update: added time per node", (total_s - excluded_s) / 3, "s", 10, f"{total_s:.1f} s in all"
    note = f"goal: the longest of {MIGRATIONS} plain migrations; median {1000 * statistics.median(gaps_s):.0f} ms"
    yield "rolling update: longest ping gap", 1000 * gap_s, "ms", round(1000 * max(gaps_s)), note


def _follow(here: Visit) -> float:
    """Returns the time spent in migrations, apt and reboots."""
    excluded_s, rebooted, end_s = 0.0, set[str](), time.monotonic() + 5 * SOON_S
    while (polled_s := time.monotonic()) < end_s:
        daemon = BlockingClient(here.first.socket)
        if (run := daemon.call({"method": "updates.status"}))["state"] == "done":
            return excluded_s
        if run["state"] == "failed":
            break
        if due := {each["node"] for each in run["nodes"] if each["step"] == "reboot"} - rebooted:
            rebooted |= due
            lab_of(here).kill(name := due.pop())
            boot(here, name)
            is_excluded = True
        else:
            tasks = daemon.call(ClusterTasks())
            is_excluded = any(each["type"] in EXCLUDED_TASKS and each["end_time_s"] is None for each in tasks)
            time.sleep(POLL_S)
        excluded_s += (time.monotonic() - polled_s) * is_excluded
    raise RuntimeError(f"The update did not finish: {run}")


def _witness(here: Visit) -> Readings:
    here.first.put("/cluster/config/nodes/gamma/role", witness=1)
    protected_counter(here, VMID)
    failover_s = partial(median_failover_s, here, partial(runs_on, here.first, VMID), lambda: None)
    witness_s, memory = failover_s(), pss_mib(here["gamma"].pid)
    here.first.put("/cluster/config/nodes/gamma/role", witness=0)
    yield "failover with a witness node", witness_s, "s", round(failover_s(), 1), "goal: with three full nodes"
    here.first.put("/cluster/config/nodes/gamma/role", witness=1)
    note = f"PSS; {memory:.0f} MiB with libvirt and the web server in the same process"
    yield "memory of the witness's daemon", _daemon_mib(here, "gamma"), "MiB", 100, note


def _daemon_mib(here: Visit, name: str) -> float:
    """Boots the node like a packaged witness: the host has no libvirt, and the daemon does not serve the web UI."""
    lab, script = lab_of(here), Path(here[name].run[0])
    lab.kill(name)
    here.await_online(2, [here.first], SOON_S)
    lab.start(name)
    script.write_text(script.read_text().replace(" --web ", " "))
    subprocess.run(["setsid", "--fork", script], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, check=True)
    here.await_online(3, [here.first], SOON_S)
    time.sleep(SETTLE_S)
    return pss_mib(here[name].find_pid())
