"""Counting a QDevice's vote loses writes, even if it counts only directly after a writable view."""

from __future__ import annotations

import pytest

from cluster.replica.effects import Done
from cluster.replica.operations import Write
from tests.simulation.judge import Violation
from tests.simulation.mutants import mutated
from tests.simulation.world import World

SEEDS = range(100, 120)


def write_on_both_sides(seed: int) -> bool:
    """Node 1 writes alone and dies. Node 2 then resumes from the same writable view and writes too. Returns whether
    node 1 could write."""
    world = World(seed, 2)
    if world.votes != {1: 1, 2: 1}:
        return False
    world.clock.run(10.0)
    world.processes[2].paused = True
    world.network.split({1: 101})
    world.clock.run(20.0)
    first = world.requests.submit((Write("a", b"1"),), node_id=1)
    world.clock.run(25.0)
    if not isinstance(first.outcome, Done):
        return False
    world.cut_power(1)
    world.clock.run(30.0)
    world.processes[2].resume()
    world.requests.submit((Write("b", b"2"),), node_id=2)
    world.clock.run(40.0)
    return True


def test_out_of_a_writable_view_is_not_safe_enough() -> None:
    both_wrote = "another view has written in|another has committed"
    with mutated("witness-vote-counts-out-of-a-writable-view"), pytest.raises(Violation, match=both_wrote):
        for seed in SEEDS:
            write_on_both_sides(seed)


def test_the_core_itself_does_not_write_alone() -> None:
    assert not any(write_on_both_sides(seed) for seed in SEEDS)
