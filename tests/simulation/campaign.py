"""Runs many seeds in parallel and totals their violations and coverage."""

from __future__ import annotations

import contextlib
import ctypes
import gc
import json
import os
import signal
import subprocess
import sys
from collections import Counter
from collections.abc import Iterable
from concurrent.futures import ProcessPoolExecutor
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path

from tests.simulation.mutants import mutated
from tests.simulation.run import Verdict, simulate

PR_SET_PDEATHSIG = 1
ON_THE_COMPILED_CORE = """
from cluster import compiled
compiled.use()
import json, sys
from tests.simulation.campaign import run
json.dump(vars(run(json.load(sys.stdin))), sys.stdout)
"""


@dataclass
class Totals:
    seeds: int = 0
    hours: float = 0.0
    faults: int = 0
    answers: int = 0
    events: int = 0
    findings: dict[int, str] = field(default_factory=dict)  # seed → violation
    coverage: Counter[str] = field(default_factory=Counter)

    def add(self, verdict: Verdict) -> None:
        self.seeds += 1
        self.hours += verdict.simulated_s / 3600
        self.faults += verdict.faults
        self.answers += verdict.answers
        self.events += verdict.events
        self.coverage.update(verdict.coverage)
        if verdict.finding:
            self.findings[verdict.seed] = verdict.finding

    def __str__(self) -> str:
        return (
            f"{self.hours:.1f} cluster-hours in {self.seeds} seeds: {self.faults} faults, {self.answers} answers, "
            f"{self.coverage['calls judged']} calls judged by both checkers, {self.events} events, "
            f"{len(self.findings)} findings"
        )


def run_seed(seed: int, mutant: str = "", strict: bool = True) -> Verdict:
    with mutated(mutant):
        return simulate(seed, strict=strict)


def _lower_priority() -> None:
    """Concurrent tests have deadlines. With autogrouping (sched(7)), the session needs a low priority too."""
    os.setsid()
    ctypes.CDLL(None).prctl(PR_SET_PDEATHSIG, signal.SIGKILL)  # Ctrl-C does not reach another session
    os.sched_setscheduler(0, os.SCHED_IDLE, os.sched_param(0))
    with contextlib.suppress(OSError):  # no autogrouping
        Path("/proc/self/autogroup").write_text("19")
    gc.set_threshold(100_000)  # a world lives until its seed ends


def run(seeds: Iterable[int], mutant: str = "") -> Totals:
    """The result does not depend on the number of cores."""
    totals = Totals()
    with ProcessPoolExecutor(os.cpu_count(), initializer=_lower_priority) as pool:
        for verdict in pool.map(partial(run_seed, mutant=mutant), seeds, chunksize=2):
            totals.add(verdict)
    return totals


def run_compiled(seeds: Iterable[int]) -> Totals:
    """The same on the compiled core, if there is one, which is faster. That takes a process which has not imported the
    sources yet. `tests/test_compiled.py` checks that both forms behave alike."""
    command = [sys.executable, "-c", ON_THE_COMPILED_CORE]
    ran = subprocess.run(command, input=json.dumps(list(seeds)), stdout=subprocess.PIPE, text=True, check=True)
    fields = json.loads(ran.stdout)
    findings = {int(seed): finding for seed, finding in fields["findings"].items()}
    return Totals(**fields | {"findings": findings, "coverage": Counter(fields["coverage"])})
