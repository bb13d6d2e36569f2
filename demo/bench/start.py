"""`script/bench start`: the CPU time of an empty node's start and its memory, beside release 0.3.0.

The releases take turns. Both run their Python sources from cached bytecode, with the web server in the same process.
"""

from __future__ import annotations

import os
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path
from statistics import median
from typing import NamedTuple

import psutil

from demo.bench.ui import Line
from demo.figures import answers
from demo.noise import noise, pss_mib
from demo.visitor import ROOT, eventually

BASELINE = "0.3.0"
CPU_GOAL, MEMORY_GOAL = 0.57, 0.82  # relative to the baseline
ROUNDS = 9
TIMEOUT_S = 120


class Usage(NamedTuple):
    cpu_s: float
    memory_mib: float


def run_start(address: str) -> list[Line]:
    with tempfile.TemporaryDirectory(prefix="quire-b") as folder, noise(f"QUIRE_BENCH={folder}") as during:
        baseline, bytecode = Path(folder, BASELINE), Path(folder, "bytecode")
        shutil.unpack_archive(ROOT / f"tests/releases/{BASELINE}.tar.xz", baseline)
        # The archive lacks the third-party scripts, which a node reads for its first page.
        shutil.copytree(ROOT / "static/vendor", baseline / "static/vendor")
        rounds = [[_start(root, bytecode, address) for root in (ROOT, baseline)] for _ in range(1 + ROUNDS)]
    del rounds[0]  # it compiled the bytecode

    def compare(name: str, unit: str, goal: float, pairs: list[tuple[float, float]]) -> Line:
        note = f"{median(new for new, _ in pairs):.2f} {unit}, was {median(old for _, old in pairs):.2f} {unit}"
        return Line(name, median(new / old for new, old in pairs), f"× {BASELINE}", goal, during.foreign_share, note)

    return [
        compare("CPU time until the first page", "s", CPU_GOAL, [(new.cpu_s, old.cpu_s) for new, old in rounds]),
        compare("memory (PSS)", "MiB", MEMORY_GOAL, [(new.memory_mib, old.memory_mib) for new, old in rounds]),
    ]


def _start(root: Path, bytecode: Path, address: str) -> Usage:
    variables = {"PYTHONPYCACHEPREFIX": str(bytecode), "PYTHONDONTWRITEBYTECODE": "", "QUIRE_COMPILED": "0"}
    with tempfile.TemporaryDirectory(prefix="quire-b") as state:
        options = ["--web", "--engine", "loopback", "--name", "alpha", "--state", state, "--address", address]
        command = [sys.executable, "manage.py", "runnode", *options]
        with subprocess.Popen(command, cwd=root, env=os.environ | variables) as node:
            try:
                eventually("the node serves its first page", lambda: answers(f"https://{address}:8006"), TIMEOUT_S)
                times = psutil.Process(node.pid).cpu_times()
                return Usage(times.user + times.system, pss_mib(node.pid))
            finally:
                node.terminate()
