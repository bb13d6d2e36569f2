"""Runs one seed: inject faults, heal a majority and probe it, heal all nodes, and run the final checks."""

from __future__ import annotations

import random
from collections.abc import Callable
from dataclasses import dataclass, field
from unittest.mock import patch

from cluster.replica import tree
from tests.history.check import Verdict as History
from tests.history.check import judge as judge_history
from tests.simulation.load import Load, pace_of
from tests.simulation.nemesis import Nemesis
from tests.simulation.world import World

MAJORITY_S = 60.0  # the deadline for a healed majority to commit a write
SETTLE_S = 60.0
SMALL_STORE_BYTES = 6000


@dataclass
class Verdict:
    """A seed's result. `finding` is the violation that ended it, and `noted` are those of a non-strict run."""

    seed: int
    finding: str = ""
    noted: tuple[str, ...] = ()
    history: History = field(default_factory=History)
    events: int = 0
    simulated_s: float = 0.0
    answers: int = 0
    faults: int = 0
    trace: int = 0
    coverage: dict[str, int] = field(default_factory=dict)


def simulate(
    seed: int,
    log: Callable[[str], None] | None = None,
    *,
    strict: bool = True,
    on_world: Callable[[World], None] = lambda world: None,
) -> Verdict:
    """Deterministic for a seed. `log` receives the trace, and `on_world` the world."""
    small = random.Random(-seed).random() < 0.12
    with patch.object(tree, "TREE_SIZE_MAX", SMALL_STORE_BYTES if small else tree.TREE_SIZE_MAX):
        return _simulate(seed, log, strict, on_world)


def _simulate(seed: int, log: Callable[[str], None] | None, strict: bool, on_world: Callable[[World], None]) -> Verdict:
    pace = pace_of(seed)
    world = World(seed, 1 + seed % 5, log, strict=strict)
    on_world(world)
    load = Load(world, pace)
    nemesis = Nemesis(world, load)
    verdict = Verdict(seed)
    try:
        world.clock.run(pace.faults_s)
        nemesis.heal_majority()
        world.clock.run(pace.faults_s + MAJORITY_S)
        nemesis.heal_all()
        world.clock.run(pace.faults_s + MAJORITY_S + SETTLE_S / 2)
        load.active = False
        world.clock.run(pace.faults_s + MAJORITY_S + SETTLE_S)
        world.judge.check_final_state()
    except Exception as error:  # a crash is a violation too, and the history is still checked
        known = isinstance(error, AssertionError) and str(error)
        verdict.finding = str(error) if known else f"{type(error).__name__}: {error}"
        world.judge.history = judge_history(world.clients.calls)
        world.tell(f"FOUND {verdict.finding}")
    judge = world.judge
    verdict.noted, verdict.history = tuple(judge.noted), judge.history
    verdict.events, verdict.simulated_s = world.clock.events, world.clock.now_s
    verdict.answers, verdict.faults, verdict.trace = judge.answers, nemesis.faults, world.network.trace
    verdict.coverage = dict(judge.coverage)
    return verdict
