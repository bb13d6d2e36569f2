"""The campaign's tables and sequences, without a cluster."""

from typing import get_args

from datacenter.membership.read_only import Advice
from tests.campaign import advice, runs
from tests.campaign.conditions import CONDITIONS
from tests.campaign.operations import OPERATIONS
from tests.campaign.regressions import REGRESSIONS
from tests.campaign.steps import STEP


def test_the_advice_of_every_banner_has_an_action_that_ci_carries_out():
    assert set(get_args(Advice)) == set(advice.ACTIONS) == set(REGRESSIONS.values()) - {""}


def test_every_regression_is_a_cell_of_the_grid():
    assert {tuple(name.split("+")) for name in REGRESSIONS} <= set(runs.cells())


def test_lives_are_repeatable_end_their_conditions_and_use_every_row():
    used = set()
    for seed in range(100):
        steps, active = runs.life_steps(seed), set()
        assert steps == runs.life_steps(seed) and len(steps) >= runs.LIFE_STEPS
        for parts in map(STEP.fullmatch, steps):
            active = active - {parts["ends"]} | {parts["begins"]} - {None}
            used |= {parts["operation"], parts["begins"]}
        assert not active
    assert used - {None} == {*OPERATIONS, *CONDITIONS}


def test_a_failing_sequence_is_reduced_to_the_steps_that_matter():
    assert runs.reduced(list(range(30)), lambda steps: {3, 17, 18} <= set(steps)) == [3, 17, 18]
