"""The longest guest write during a rolling update, and while the nodes are rebooted by hand with `noout`."""

from __future__ import annotations

import contextlib
import itertools
import re
import signal
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor

from cluster.errors import QuireError
from cluster.node.host.simulated_system import REBOOT_MARKER
from demo.availability import switch_on
from demo.bench.operations import ROLLING
from demo.bench.ui import Readings
from demo.ceph import SOON_S, counter_on_ceph
from demo.machines import Machine, furnish, lab_of
from demo.visitor import Visit, eventually
from lab import processes
from lab.ceph_nodes import daemon_pids
from lab.ceph_tools import CephTools

VMID, POLL_S = 100, 0.3
TICK_S = 0.055  # the guest pauses until its timer's next tick after each write
_COUNT = re.compile(rb"count=([0-9a-f]{4});")


def longest_write(here: Visit) -> Readings:
    furnish(here)
    counter_on_ceph(here, VMID).check()
    native_s, ours_s = (_longest_write_s(here, each) for each in (_by_hand, _rolling_update))
    note = f"{ours_s:.2f} s and {native_s:.2f} s"
    yield "longest write in an update, beside manual", ours_s / native_s, "×", 1.2, note
    written, lost = _guest(here).check()
    yield "writes that failed or were lost", lost, "", 0, f"of {written}, all read back by the guest"


def _longest_write_s(here: Visit, work: Callable[[Visit], None]) -> float:
    """The guest prints a number after each write. Some are missed while its console follows a migration."""
    ended, seen = threading.Event(), list[tuple[float, int]]()

    def await_write() -> None:
        count = len(seen)
        eventually("the guest writes", lambda: len(seen) > count, SOON_S)

    with ThreadPoolExecutor(1) as pool:
        reading = pool.submit(seen.extend, _numbers(here, ended))
        try:
            await_write()
            work(here)
            await_write()
        finally:
            ended.set()
            reading.result()
    pairs = itertools.pairwise(seen)
    return max(end_s - start_s - (last - first) * TICK_S for (start_s, first), (end_s, last) in pairs)


def _numbers(here: Visit, ended: threading.Event) -> Iterator[tuple[float, int]]:
    nodes = itertools.cycle(here.nodes.values())
    while not ended.wait(TICK_S):
        with contextlib.suppress(QuireError, OSError), Machine(next(nodes), VMID).serial() as serial:
            serial.settimeout(SOON_S)
            with serial.makefile("rb") as lines:
                while not ended.is_set() and (line := lines.readline()):
                    if found := _COUNT.search(line):
                        yield time.monotonic(), int(found[1], 16)


def _by_hand(here: Visit) -> None:
    for name in here.nodes:
        tools, guest = CephTools(lab_of(here), name), _guest(here)
        if guest.node.name == name:
            guest.migrate(next(each for each in here.nodes.values() if each.name != name))
        tools.ceph("osd", "set-group", "noout", name)
        _reboot(here, name)
        eventually("Ceph is clean", tools.is_clean, SOON_S, pause_s=1)
        tools.ceph("osd", "unset-group", "noout", name)


def _rolling_update(here: Visit) -> None:
    here.first.post(ROLLING)
    rebooted, end_s = set[str](), time.monotonic() + 3 * SOON_S
    while (run := here.first.get(ROLLING))["state"] not in ("done", "failed") and time.monotonic() < end_s:
        for name in {each.parent.name for each in here.state.glob(f"*/{REBOOT_MARKER}")} - rebooted:
            rebooted.add(name)
            _reboot(here, name)
        time.sleep(POLL_S)
    if run["state"] != "done" or rebooted != set(here.nodes):
        raise RuntimeError(f"The update did not reboot every node: {run}")


def _reboot(here: Visit, name: str) -> None:
    """In systemd's order: Quire, then the OSDs and the manager, then the monitor."""
    lab = lab_of(here)
    here[name].kill()
    for kinds in (("osd", "mgr"), ("mon",)):
        for pid in (pids := daemon_pids(lab, name, *kinds)):
            processes.send(pid, signal.SIGTERM)
        processes.wait_gone(pids, SOON_S)
    lab.kill(name)
    switch_on(here, name)


def _guest(here: Visit) -> Machine:
    (row,) = here.first.get("/cluster/resources", type="vm")
    return Machine(here[row["node"]], VMID)
