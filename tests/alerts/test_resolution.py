"""A problem that is only out of sight is not reported as resolved."""

import pytest

from cluster.alerts.condition import Condition
from cluster.alerts.resolution import may_persist
from cluster.alerts.settings import Settings
from cluster.model import FileSystem, MachineState, NodeState


def persists(key, node, raised_s=0, now_s=1000):
    return may_persist(Condition(key, key.partition("/")[0], "beta", ""), node, Settings(), raised_s, now_s)


@pytest.mark.parametrize("key", ["disk/beta", "storage-full/beta/local", "snapshot-failed/100/daily"])
def test_a_nodes_problem_outlasts_its_outage_but_not_its_removal(key):
    assert persists(key, NodeState("beta", 2, 1, online=False))
    assert not persists(key, NodeState("beta", 2, 1, online=True)) and not persists(key, None)


@pytest.mark.parametrize("key", ["node-cpu/beta", "storage-full/shared", "snapshot-failed/daily"])
def test_load_and_what_other_nodes_see_do_not_wait_for_the_node(key):
    assert not persists(key, NodeState("beta", 2, 1, online=False))


@pytest.mark.parametrize(("used", "expected"), [(None, True), (95, True), (87, True), (50, False)])
def test_a_file_system_is_full_until_it_is_measured_again(used, expected):
    machine = MachineState(100, "running", 0, file_system=used and FileSystem("/", used, 100))
    assert persists("guest-filesystem/100", NodeState("beta", 2, 1, online=True, machines=(machine,))) == expected


@pytest.mark.parametrize("local", [False, True])
def test_a_returning_node_has_time_to_find_its_problems_again(local):
    node = NodeState("beta", 2, 1, local=local, online=True, since_s=990)
    assert persists("disk/beta", node)
    assert not persists("disk/beta", node, now_s=2000) and not persists("disk/beta", node, raised_s=995)
