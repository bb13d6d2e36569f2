"""A pool's minimum cannot be raised above the replicas that it has, and risky settings cause warnings."""

from types import SimpleNamespace

import pytest

from cluster.ceph.pools import PoolSettings, warnings
from cluster.errors import InvalidInput
from cluster.node.ceph.components.pools import Pools
from tests.node.ceph.answers import Answers

RULES = [
    {"rule_id": 0, "rule_name": "hosts", "steps": []},
    {"rule_id": 1, "rule_name": "disks", "steps": [{"op": "choose_firstn", "type": "osd"}]},
    {"rule_id": 2, "rule_name": "slow", "steps": [{"op": "take", "item_name": "default~hdd"}]},
    {
        "rule_id": 3,
        "rule_name": "racks",
        "steps": [{"op": "take", "item_name": "default~ssd"}, {"op": "chooseleaf_firstn", "type": "rack"}],
    },
]


def in_racks(*racks, attached=3):
    """Each rack lists its hosts by number. Only the first `attached` racks are below the rule's root."""
    answers = Answers()
    buckets = [
        {"id": -10 - at, "name": f"rack{at}", "type": "rack", "children": [-2 - each for each in hosts]}
        for at, hosts in enumerate(racks)
    ]
    children = [each["id"] for each in buckets[:attached]] or [-2, -3, -4]
    answers["osd tree"]["nodes"] += [*buckets, {"id": -1, "name": "default", "type": "root", "children": children}]
    return answers


def risks(answers, **pool):
    answers["osd crush rule dump"] = RULES
    answers["osd dump"]["pools"][0] |= pool
    return warnings(answers.maps().pools[0], answers.maps())


async def check(answers, **settings):
    async def maps():
        return answers.maps()

    answers["osd crush rule dump"] = RULES
    answers["osd dump"]["pools"][0] |= {"pg_num": 32, "application_metadata": {}}
    await Pools(SimpleNamespace(command=answers.command, maps=maps), None).check_change("vms", PoolSettings(**settings))


@pytest.mark.parametrize(
    ("answers", "settings"),
    [
        (Answers(), {"size": 5, "min_size": 4, "crush_rule": "hosts"}),  # the dialog always sends the rule
        (Answers(), {"min_size": 3, "crush_rule": "slow"}),
        (in_racks([0, 1], [2]), {"min_size": 3, "crush_rule": "racks"}),
        (Answers().stop(0), {"min_size": 3}),
        (Answers(5).stop(0), {"min_size": 3}),
    ],
)
async def test_a_minimum_that_would_block_the_pool_is_refused(answers, settings):
    with pytest.raises(InvalidInput) as refused:
        await check(answers, **settings)
    assert "stop all I/O" in refused.value.fields["min_size"]


async def test_other_changes_are_accepted_also_during_an_outage():
    await check(Answers(3, 2), size=5, min_size=4, crush_rule="disks")
    await check(Answers(5).stop(0, out=True), min_size=3)
    for minimum in (1, 2):
        await check(Answers().stop(0).stop(1), min_size=minimum, crush_rule="hosts")


@pytest.mark.parametrize(
    ("answers", "count"),
    [
        (in_racks(), 0),
        (in_racks([0, 1], [2], []), 2),
        (in_racks([0], [1], [2], attached=1), 1),
        (in_racks([0], [1], [2]).stop(0, out=True), 2),
    ],
)
def test_a_rule_with_too_few_racks_causes_a_warning(answers, count):
    (warning,) = risks(answers, crush_rule=3)
    assert f"only {count} of its 3" in warning and "rack" in warning


def test_a_minimum_equal_to_the_size_causes_a_warning():
    assert risks(in_racks([0], [1], [2]), crush_rule=3) == []
    assert "freeze" in risks(Answers(), min_size=3)[0]
    assert len(risks(Answers(), size=1, min_size=1)) == 1
