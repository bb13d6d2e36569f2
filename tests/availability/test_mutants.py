"""The simulation of the mutants is slow, so the quick suite checks that a refactoring has not outdated one."""

import pytest

from tests.availability.mutants import MUTANTS, PARTITION_MUTANTS, mutated

ALL = MUTANTS | PARTITION_MUTANTS


@pytest.mark.parametrize("name", ALL)
def test_a_mutant_applies_to_the_current_code(name):
    owner, attribute, *_ = ALL[name]
    original = getattr(owner, attribute)
    with mutated(name):
        assert getattr(owner, attribute) is not original
