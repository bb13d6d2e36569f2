"""The figures of `script/bench stalls`."""

from __future__ import annotations

from demo.bench.stalls.run import STORED, run_sweep
from demo.bench.ui import Line
from demo.noise import noise

GOAL_MS = 100
SHOWN = 3


def run_stalls(seed: int, count: int, only: str) -> list[Line]:
    with noise("QUIRE_BENCH=stalls") as seen:
        outcomes = run_sweep(seed, count, only)
    faults = [f"\n  {each.endpoint} {each.case}: {fault}" for each in outcomes for fault in each.faults]
    lines = [
        Line(f"internal errors in {len(outcomes)} requests", len(faults), "", 0, seen.foreign_share, "".join(faults))
    ]
    for name, is_stored in (("requests", False), ("stored configs", True)):
        group = [each for each in outcomes if each.case.startswith(STORED) == is_stored]
        by_cpu = [(each.cpu_s, f"{each.endpoint} {each.case} {each.where}") for each in group]
        by_wall = [(each.wall_s, f"{each.endpoint} {each.case}") for each in group]
        for clock, stalls in (("CPU time", by_cpu), ("elapsed", by_wall)):
            for rank, (stall_s, note) in enumerate(sorted(stalls, reverse=True)[:SHOWN], 1):
                lines.append(
                    Line(f"{name}: stall {rank}, {clock}", stall_s * 1000, "ms", GOAL_MS, seen.foreign_share, note)
                )
    return lines
