"""The HA dialogs' typed fields, and the API parameters that they become."""

import pytest

from cluster.errors import InvalidInput
from datacenter.availability import fence_devices, rules, views

ADD_NODE_RULE = rules.RULES.action("add-nodes")


def test_selected_nodes_and_their_priorities_become_one_parameter():
    values = {"rule": "near", "nodes": "alpha,beta", "priority-alpha": "2", "priority-beta": "", "priority-gamma": ""}
    assert ADD_NODE_RULE.call.convert(values) == {"rule": "near", "nodes": "alpha:2,beta"}


@pytest.mark.parametrize(
    ("values", "field"),
    [
        ({"nodes": ""}, "nodes"),
        ({"nodes": "alpha", "priority-alpha": "2,beta"}, "priority-alpha"),
        ({"nodes": "alpha", "priority-beta": "1"}, "priority-beta"),
    ],
)
def test_invalid_nodes_are_reported_at_their_field(values, field):
    with pytest.raises(InvalidInput) as raised:
        ADD_NODE_RULE.call.convert(values)
    assert list(raised.value.fields) == [field]


def test_saving_a_fence_device_unchanged_keeps_all_its_options():
    stored = "ip=192.0.2.21\nlanplus=1\nusername=admin"
    shown = fence_devices.field_values(stored)
    assert shown == {"ip": "192.0.2.21", "username": "admin", "options": "lanplus=1"}
    saved = fence_devices.parameters({"agent": "fence_ipmilan", "ipport": "", "plug": "", **shown})
    assert saved.keys() == {"agent", "options"} and sorted(saved["options"].split("\n")) == stored.split("\n")


async def test_a_decision_stored_with_other_wording_replays_as_the_same(monkeypatch):
    move = {"sid": "vm:100", "how": "recover", "source": "alpha", "target": "beta", "cause": "", "reason": "old"}

    async def replay(**changes):
        async def ask(*_args):
            return {"situation": {"hosts": {}, "guests": {}}, "moves": [move], "again": [move | changes]}

        monkeypatch.setattr(views.internal_call, "ask", ask)
        return (await views.DECISIONS.action("replay").dialog.load(None, {"serial": 1}))["is_same"]

    assert await replay(reason="new")
    assert not await replay(target="gamma")
