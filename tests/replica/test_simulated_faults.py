"""A few seeds of the store's simulation, for the fast tier. `tests/simulation/test_simulation.py` runs many more."""

from tests.simulation.run import simulate

SEEDS = range(1, 21)


def test_no_property_is_violated():
    findings = {seed: finding for seed in SEEDS if (finding := simulate(seed).finding)}
    assert findings == {}, "python -m tests.simulation SEED explains a seed"
