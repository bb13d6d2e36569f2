"""The CPU time of the commands that scripts call in loops, relative to the start of a bare Python."""

from __future__ import annotations

import resource
import statistics
import subprocess
import sys
from pathlib import Path

from cluster.control.blocking import BlockingClient
from cluster.control.store_requests import StoreWrite
from demo.bench.goals import Line
from demo.visitor import PVECM, Visited

GUESTS, RUNS = 1000, 21
GOALS = {"qm status 100": 3.3, "qm list": 3.3, "pvesh get /version": 4.6}


def commands(node: Visited) -> list[Line]:
    client, lines = BlockingClient(node.socket), []
    for vmid in range(100, 100 + GUESTS):
        client.call(StoreWrite(f"nodes/{node.name}/qemu-server/{vmid}.conf", f"name: vm{vmid}\n".encode()))
    for command, goal in GOALS.items():
        program, *words = command.split()
        line = str(Path(PVECM).with_name(program)), "--socket", node.socket, *words
        ratio = statistics.median(
            _cpu_s(*line) / _cpu_s(sys.executable, "-c", "import json, socket") for _ in range(RUNS)
        )
        verdict = f"≤ {goal:g} ×: {'reached' if ratio <= goal else 'NOT REACHED'}"
        lines.append(Line(f"{command}, {GUESTS} guests", value=ratio, unit="×", verdicts=[verdict]))
    return lines


def _cpu_s(*command: str) -> float:
    before = resource.getrusage(resource.RUSAGE_CHILDREN)
    subprocess.run(command, check=True, stdout=subprocess.DEVNULL, timeout=60)
    after = resource.getrusage(resource.RUSAGE_CHILDREN)
    return after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime
