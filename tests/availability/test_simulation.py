"""HA on the real replica, under seeded network, disk, clock and process faults."""

import pytest

from tests.availability.campaign import PARTITION_SEEDS, simulate
from tests.availability.mutants import KILLED_BY, MUTANTS, PARTITION_MUTANTS, mutated
from tests.cheap import EXHAUSTIVE

SEARCHED = 400


def test_no_guest_runs_twice_and_every_one_runs_again(tell) -> None:
    results = {seed: simulate(seed) for seed in range(1, 601 if EXHAUSTIVE else 41)}
    assert {seed: each.violation for seed, each in results.items() if each.violation} == {}
    assert sum(each.failovers for each in results.values()) > len(results)
    tell(f"high availability: {len(results)} seeds, {sum(each.faults for each in results.values())} faults")


@pytest.mark.slow
@pytest.mark.timeout(400)
@pytest.mark.parametrize("mutant", MUTANTS)
def test_a_mutant_is_killed(mutant: str) -> None:
    """Try the seed that last killed it, then search: a change to the core changes what a seed does."""
    with mutated(mutant):
        seed = next(
            (each for each in (KILLED_BY.get(mutant, 1), *range(1, SEARCHED)) if simulate(each).violation), None
        )
    assert seed is not None and not simulate(seed).violation


def test_no_guest_runs_twice_in_partial_partitions_or_without_quorum():
    seeds = range(PARTITION_SEEDS, PARTITION_SEEDS + (300 if EXHAUSTIVE else 20))
    assert {seed: violation for seed in seeds if (violation := simulate(seed).violation)} == {}


@pytest.mark.slow
@pytest.mark.timeout(400)
@pytest.mark.parametrize("mutant", PARTITION_MUTANTS)
def test_a_partition_mutant_is_killed(mutant):
    expected = "has not settled" if mutant == "no node withdraws" else " runs on "
    with mutated(mutant):
        seeds = (KILLED_BY.get(mutant, PARTITION_SEEDS), *range(PARTITION_SEEDS + 1, PARTITION_SEEDS + SEARCHED))
        seed = next(each for each in seeds if expected in simulate(each).violation)
    assert not simulate(seed).violation


def test_a_seed_is_deterministic() -> None:
    traces = [], []
    for trace in traces:
        simulate(7, trace.append)
    assert traces[0] == traces[1] and len(traces[0]) > 20
