"""Each mutant is caught by a property, and by every history checker that can observe its effect.

`python -m tests.simulation SEED --mutant NAME` explains one.
"""

from __future__ import annotations

import pytest

from tests.simulation.campaign import run_seed
from tests.simulation.mutants import MUTANTS
from tests.simulation.run import Verdict

SEEDS = range(1, 400)
# The seeds to try first. The others are searched if the simulation has changed.
CAUGHT_BY = {
    "ack-before-fsync": 15,
    "ack-on-local-delivery": 6,
    "double-apply": 7,
    "drop-while-installing": 13,
    "dropping-silently": 28,
    "electorate-without-the-new-majority": 9,
    "epoch-is-max-plus-one": 94,
    "forgetting-request-ids": 25,
    "going-on-after-a-failed-fsync": 31,
    "half-of-the-votes": 9,
    "ignoring-forks": 32,
    "lock-without-fencing": 5,
    "merge-by-length": 247,
    "merge-by-mtime": 2,
    "skip-epoch-check": 33,
    "stale-read": 7,
    "whoever-is-left-goes-on": 39,
    "witness-vote-counts": 16,
}
SHOWN_ELSEWHERE = {"witness-vote-counts-out-of-a-writable-view"}  # by hand, in test_witness.py


def seen_by(verdict: Verdict) -> set[str]:
    """The checks that detected a violation."""
    seen = {"properties"} if verdict.finding or verdict.noted else set()
    seen |= {"trusting"} if verdict.history.trusting else set()
    return seen | ({"black box"} if verdict.history.black_box else set())


@pytest.mark.slow
@pytest.mark.timeout(600)
@pytest.mark.parametrize("name", sorted(set(MUTANTS) - SHOWN_ELSEWHERE))
def test_the_mutant_is_caught(name: str) -> None:
    missing = {"properties", *MUTANTS[name][1]}
    for seed in (CAUGHT_BY.get(name, SEEDS.start), *SEEDS):
        missing -= seen_by(run_seed(seed, mutant=name, strict=False))
        if not missing:
            return
    pytest.fail(f"not seen by {sorted(missing)} in {len(SEEDS)} seeds")


def test_there_are_enough_mutants_and_the_real_replica_passes() -> None:
    assert len(MUTANTS) >= 12
    assert seen_by(run_seed(3, strict=False)) == set()
