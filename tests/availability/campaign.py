"""Runs the HA simulation.

`python -m tests.availability.campaign FIRST COUNT` runs many seeds and prints a summary; for one seed, its trace.
"""

from __future__ import annotations

import sys
from dataclasses import dataclass

from tests.availability.partitions import PartitionScenario
from tests.availability.scenario import FaultScenario

PARTITION_SEEDS = 1_000_000  # and all later ones


@dataclass
class Result:
    violation: str
    simulated_s: float
    faults: int
    failovers: int


def simulate(seed: int, trace=None) -> Result:
    scenario, violation = (FaultScenario if seed < PARTITION_SEEDS else PartitionScenario)(seed, trace), ""
    try:
        scenario.play()
    except AssertionError as error:
        violation = str(error)
    return Result(violation, scenario.cluster.clock.now_s, scenario.faults, scenario.cluster.failovers)


if __name__ == "__main__":
    first, count = int(sys.argv[1]), int(sys.argv[2]) if sys.argv[2:] else 1
    results = []
    for seed in range(first, first + count):
        results.append(simulate(seed, print if count == 1 else None))
        if results[-1].violation:
            print(f"seed {seed}: {results[-1].violation}", flush=True)
    hours, faults, failovers = (
        sum(getattr(each, name) for each in results) for name in ("simulated_s", "faults", "failovers")
    )
    print(f"{count} seeds, {hours / 3600:.1f} cluster-hours, {faults} faults, {failovers} failovers")
    sys.exit(any(each.violation for each in results))
