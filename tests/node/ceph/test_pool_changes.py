"""A pool's minimum cannot be raised above the replicas that it has."""

from types import SimpleNamespace

import pytest

from cluster.ceph.pools import PoolSettings
from cluster.errors import InvalidInput
from cluster.node.ceph.components.pools import Pools
from tests.node.ceph.answers import Answers

RULES = [
    {"rule_id": 0, "rule_name": "hosts", "steps": []},
    {"rule_id": 1, "rule_name": "disks", "steps": [{"op": "choose_firstn", "type": "osd"}]},
    {"rule_id": 2, "rule_name": "slow", "steps": [{"op": "take", "item_name": "default~hdd"}]},
]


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
