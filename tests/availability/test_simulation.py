"""High availability on the real store's core, through seeded faults of network, disk, clock and process."""

import pytest

from tests.availability.campaign import PARTITION_SEEDS, simulate
from tests.availability.mutants import FOUND_BY, MUTANTS, PARTITION_MUTANTS, broken
from tests.cheap import EXHAUSTIVE

pytestmark = pytest.mark.slow
SEARCHED = 400


def test_no_guest_runs_twice_and_every_one_runs_again(tell) -> None:
    verdicts = {seed: simulate(seed) for seed in range(1, 601 if EXHAUSTIVE else 41)}
    assert {seed: each.finding for seed, each in verdicts.items() if each.finding} == {}
    assert sum(each.takeovers for each in verdicts.values()) > len(verdicts)
    tell(f"high availability: {len(verdicts)} seeds, {sum(each.faults for each in verdicts.values())} faults")


@pytest.mark.timeout(400)
@pytest.mark.parametrize("mutant", MUTANTS)
def test_a_deliberate_mistake_is_found(mutant: str) -> None:
    """By the seed that found it last; a change of the core tells other stories, and then by a search."""
    with broken(mutant):
        seed = next((each for each in (FOUND_BY.get(mutant, 1), *range(1, SEARCHED)) if simulate(each).finding), None)
    assert seed is not None and not simulate(seed).finding


def test_no_guest_runs_twice_in_partial_partitions_or_without_quorum():
    seeds = range(PARTITION_SEEDS, PARTITION_SEEDS + (300 if EXHAUSTIVE else 20))
    assert {seed: finding for seed in seeds if (finding := simulate(seed).finding)} == {}


@pytest.mark.timeout(400)
@pytest.mark.parametrize("mutant", PARTITION_MUTANTS)
def test_a_deliberate_mistake_in_partitions_is_found(mutant):
    expected = "has not settled" if mutant == "no node withdraws" else " runs on "
    with broken(mutant):
        seeds = (FOUND_BY.get(mutant, PARTITION_SEEDS), *range(PARTITION_SEEDS + 1, PARTITION_SEEDS + SEARCHED))
        seed = next(each for each in seeds if expected in simulate(each).finding)
    assert not simulate(seed).finding


def test_a_seed_is_always_the_same_story() -> None:
    stories = [], []
    for story in stories:
        simulate(7, story.append)
    assert stories[0] == stories[1] and len(stories[0]) > 20
