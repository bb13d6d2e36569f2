"""Overlapping operations and killed daemons change no referenced volume, and leave no stray volume or lock."""

import pytest

from tests.node.guests.races.nodes import two_nodes
from tests.node.guests.races.operations import FREE_ID_WEIGHTS, WEIGHTS
from tests.node.guests.races.rounds import Rounds

pytestmark = [pytest.mark.slow, pytest.mark.timeout(900)]


@pytest.fixture(scope="module")
def nodes(tmp_path_factory):
    with two_nodes(tmp_path_factory.mktemp("races")) as started:
        yield started


@pytest.fixture
def rounds(nodes, tmp_path):
    return Rounds(nodes, tmp_path, seed=1)


@pytest.mark.parametrize(
    ("first", "step", "second"),
    [
        ("import_disk", "after copy", "kill"),
        ("import_disk", "after copy", "delete_volume"),
        ("import_disk", "after copy", "destroy_for_good"),
        ("clone", "after copy", "destroy_for_good"),
        ("move", "after copy", "delete_volume"),
        ("migrate", "after allocate", "delete_volume"),
        ("resize", "before resize", "destroy_for_good"),
        ("snapshot", "before snapshot_names", "delete_disk"),
        ("delete_disk", "before free", "kill"),
        ("destroy_for_good", "after free", "kill"),
        ("purge", "before free", "untrash"),
        ("destroy", "after rename", "kill"),
        ("untrash", "after rename", "kill"),
        ("untrash", "after rename", "create"),
        ("untrash", "before rename", "purge"),
    ],
)
def test_an_operation_is_interrupted_at_a_critical_step(rounds, first, step, second):
    for name in ("create", "destroy") if first in ("purge", "untrash") else ("create",):
        with rounds.round():
            rounds.start(rounds.build(100, name))
    with rounds.round():
        rounds.start(operation := rounds.build(100, first), pause_at=step)
        assert not operation.status
        if second == "kill":
            rounds.kill(operation.node)
        else:
            rounds.start(rounds.build(100, second))


def test_random_operations_overlap_and_daemons_are_killed(rounds):
    rounds.run(25)
    while not rounds.counts["kills"]:  # timing changes which random numbers are drawn
        rounds.run(1)
    assert rounds.counts["overlaps"] and rounds.counts["kills"]


@pytest.mark.exhaustive
def test_a_long_run_completes_every_kind_of_operation(rounds):
    rounds.run(400)
    assert (+rounds.counts).keys() >= {*WEIGHTS, *FREE_ID_WEIGHTS} - {"delete_volume"}  # which must be refused
