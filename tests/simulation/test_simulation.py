"""A thousand hours of simulated clusters: every property holds, both history checkers agree, and all faults occur.

CI runs all of it whenever the simulated code has changed (`sources.py`); otherwise it only repeats ten hours,
since the same code and seeds give the same result. Outside CI, changed code gets a hundred hours.
`QUIRE_SIMULATION_HOURS` and `QUIRE_SIMULATION_SEED` select another amount and other seeds. To explain a failed seed:
`python -m tests.simulation SEED`.
"""

from __future__ import annotations

import math
import os
from collections.abc import Callable

import pytest

from tests.simulation import campaign, sources
from tests.simulation.load import LONG, LONG_HAULS_FROM
from tests.simulation.properties.sometimes import SOMETIMES
from tests.simulation.run import MAJORITY_S, SETTLE_S

ALL_HOURS = 1000
FIRST_SEED = int(os.environ.get("QUIRE_SIMULATION_SEED", "1"))
LONG_SEED_S = LONG.faults_s + MAJORITY_S + SETTLE_S
ALSO_HAPPENS = (
    "answered Done", "answered Refused", "answered NotSent", "answered Unknown", "alarm", "newcomer", "removal",
    "resigned", "snapshot taken", "fetch failed", "disk wiped", "another cluster's node", "linearizable read",
)  # fmt: skip

# Three tests at least: pytest-xdist gives a process its next file while it has fewer, and that would wait for these.
# The simulation gets only idle CPU time, so its timeout must outlast all other tests.
pytestmark = [pytest.mark.slow, pytest.mark.idle, pytest.mark.timeout(4800)]


@pytest.fixture(scope="module")
def hours() -> int:
    if_changed = ALL_HOURS if os.environ.get("CI") == "true" else ALL_HOURS // 10
    return int(os.environ.get("QUIRE_SIMULATION_HOURS", if_changed if sources.has_changed() else ALL_HOURS // 100))


@pytest.fixture(scope="module")
def totals(hours: int) -> campaign.Totals:
    dense = range(FIRST_SEED, FIRST_SEED + hours // 6)
    first_long = LONG_HAULS_FROM + FIRST_SEED
    long = range(first_long, first_long + math.ceil(hours * 3600 / LONG_SEED_S))
    return campaign.run_compiled([*long, *dense])


def test_no_property_is_violated(totals: campaign.Totals) -> None:
    assert totals.findings == {}, "python -m tests.simulation SEED explains a seed"


def test_the_requested_hours_were_simulated(totals: campaign.Totals, hours: int, tell: Callable[[str], None]) -> None:
    tell(f"simulated {totals}")
    assert totals.hours >= hours


def test_the_faults_reach_every_coverage_goal(totals: campaign.Totals, hours: int) -> None:
    """The rarest cases need the full run."""
    expected = (*SOMETIMES, *ALSO_HAPPENS) if hours >= ALL_HOURS else ("answered Done", "calls judged")
    assert [what for what in expected if not totals.coverage[what]] == []
