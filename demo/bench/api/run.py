"""Times each case on all servers in turns, so that a change of the machine's speed affects them alike."""

from __future__ import annotations

import contextlib
import getpass
import os
import re
import sys
import time
import warnings
from collections.abc import Iterator, Mapping
from ipaddress import ip_address
from statistics import median

from demo.bench.api import servers
from demo.bench.api.calls import CASES, QM_LIST, Case
from demo.bench.api.servers import Server
from demo.bench.ui import Line
from demo.noise import noise

GUESTS, TURNS, GROWTH_GOAL = 300, 5, 1.2
QUIRE, LARGE, BASELINE, PROXMOX = "Quire", "ten times the guests", "0.4.0", "Proxmox VE"


def run_api(first_address: str, url: str, only: str, *, quick: bool) -> list[Line]:
    """`quick` omits the node with ten times the guests."""
    warnings.filterwarnings("ignore", "Unverified HTTPS request")
    addresses = (str(ip_address(first_address) + number) for number in range(3))
    with contextlib.ExitStack() as stack:
        print("bench: creating the VMs", file=sys.stderr)
        running = {}
        if url:
            password = os.environ.get("COMPARE_PASSWORD") or getpass.getpass("Password of root@pam: ")
            running[PROXMOX] = stack.enter_context(servers.proxmox(url, password, GUESTS))
        running[QUIRE] = stack.enter_context(servers.quire(next(addresses), GUESTS))
        running[BASELINE] = stack.enter_context(servers.release(BASELINE, next(addresses), GUESTS))
        if not quick:
            running[LARGE] = stack.enter_context(servers.quire(next(addresses), 10 * GUESTS))
        return [line for case in CASES if re.search(only, case.name) for line in _measure(case, running)]


def _measure(case: Case, running: Mapping[str, Server]) -> Iterator[Line]:
    print(f"bench: {case.name}", file=sys.stderr)
    times_ms: dict[str, list[float]] = {name: [] for name, each in running.items() if each.qm or case is not QM_LIST}
    with noise("QUIRE_BENCH=") as during:
        for _ in range(TURNS):
            for name, times in times_ms.items():
                times += _take_turn(case, running[name])
    medians = {name: median(times) for name, times in times_ms.items()}
    peer, goal = (PROXMOX, case.goal) if case.goal and PROXMOX in medians else (BASELINE, 1.0)
    note = ", ".join(f"{name} {time_ms:.1f} ms" for name, time_ms in medians.items())
    yield Line(case.name, medians[QUIRE] / medians[peer], f"× {peer}", goal, during.foreign_share, note)
    if case.is_about_one_guest and LARGE in medians:
        yield Line(f"{case.name}, {LARGE}", medians[LARGE] / medians[QUIRE], "×", GROWTH_GOAL, during.foreign_share)


def _take_turn(case: Case, server: Server) -> Iterator[float]:
    with server.connect() as connection:  # Proxmox VE closes an idle one after five seconds
        connection.call("GET", "/version")
        for _ in range(case.repeats // TURNS):
            began_s = time.perf_counter()
            case.run(server, connection)
            yield (time.perf_counter() - began_s) * 1000
