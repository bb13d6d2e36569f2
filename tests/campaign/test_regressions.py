"""The cells of the grid that have found defects, on one cluster. Between them, they carry out every banner's advice."""

import pytest

from tests.campaign import runs
from tests.campaign.regressions import REGRESSIONS
from tests.campaign.steps import SKIPPED, life_of

pytestmark = [pytest.mark.corosync, pytest.mark.slow, pytest.mark.timeout(600)]

CELLS = [
    pytest.param(cell, advice, marks=() if advice else pytest.mark.exhaustive) for cell, advice in REGRESSIONS.items()
]


@pytest.fixture(scope="module")
def life():
    with life_of() as life:
        yield life


@pytest.mark.parametrize(("cell", "advice"), CELLS)
def test_the_invariants_hold(life, cell, advice):
    if life.world.conditions:
        pytest.fail("An earlier cell has failed and left its condition.")
    followed = life.world.followed[advice]
    assert runs.run_cell(life, cell) != SKIPPED
    assert not advice or life.world.followed[advice] > followed
