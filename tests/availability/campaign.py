"""Runs the stories of the HA simulation.

`python -m tests.availability.campaign FIRST COUNT` runs many and says what they held; with one seed it tells its story.
"""

from __future__ import annotations

import sys
from dataclasses import dataclass

from tests.availability.partitions import PartitionStory
from tests.availability.story import Story

PARTITION_SEEDS = 1_000_000  # and all later ones


@dataclass
class Verdict:
    finding: str
    simulated_s: float
    faults: int
    takeovers: int


def simulate(seed: int, told=None) -> Verdict:
    story, finding = (Story if seed < PARTITION_SEEDS else PartitionStory)(seed, told), ""
    try:
        story.play()
    except AssertionError as error:
        finding = str(error)
    return Verdict(finding, story.cluster.clock.now_s, story.faults, story.cluster.takeovers)


if __name__ == "__main__":
    first, count = int(sys.argv[1]), int(sys.argv[2]) if sys.argv[2:] else 1
    verdicts = []
    for seed in range(first, first + count):
        verdicts.append(simulate(seed, print if count == 1 else None))
        if verdicts[-1].finding:
            print(f"seed {seed}: {verdicts[-1].finding}", flush=True)
    hours, faults, takeovers = (
        sum(getattr(each, name) for each in verdicts) for name in ("simulated_s", "faults", "takeovers")
    )
    print(f"{count} seeds, {hours / 3600:.1f} cluster-hours, {faults} faults, {takeovers} takeovers")
    sys.exit(any(each.finding for each in verdicts))
