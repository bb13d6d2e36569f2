"""Usable capacity, tolerated failures, and whether the data fits without some hosts."""

import pytest

from cluster.ceph import capacity, changes, failures
from cluster.ceph.forecast import Forecast
from tests.node.ceph.answers import TIB, Answers, rule_steps


def shortage(maps, hosts=(), osds=()):
    return Forecast(maps, changes.marked_out(changes.failed(maps, hosts), osds)).shortage


@pytest.mark.parametrize(
    ("sizes", "usable"), [([6, 6, 6], 6), ([6, 6, 6, 6], 8), ([1, 9, 9], 1), ([2, 2, 2, 90], 3), ([9, 9], 0), ([], 0)]
)
def test_a_host_holds_at_most_one_copy(sizes, usable):
    assert capacity.usable(sizes, 3) == usable


def test_three_hosts_survive_a_failure_and_four_also_restore_the_copies():
    three = capacity.resilience({"a": 100, "b": 100, "c": 400}, monitors=3)
    assert (three.usable, three.stranded, three.usable_after_failure) == (85, 300, 0)
    assert (three.failures_without_outage, three.failures_without_loss) == (1, 2)
    assert capacity.resilience(dict.fromkeys("abcd", 100), monitors=3).usable_after_failure == 85
    assert capacity.resilience(dict.fromkeys("abcd", 100), monitors=2).failures_without_outage == 0


def test_data_must_fit_on_the_remaining_hosts():
    assert shortage(Answers(4, stored=TIB // 2).maps(), ["node0"]) == ""
    assert "90 % full" in shortage(Answers(4, stored=TIB * 9 // 10).maps(), ["node0"])
    assert "3 nodes, and only 2" in shortage(Answers(4).stop(1).maps(), ["node0"])


def test_with_three_hosts_the_data_of_an_osd_stays_on_its_host():
    assert "100 % full" in shortage(Answers(3, 2, stored=TIB).maps(), osds=[0])


def test_a_pool_cannot_use_another_device_class():
    answers = Answers(4)
    answers["osd crush rule dump"] = [{"rule_id": 0, "steps": rule_steps("host", "ssd")}]
    answers["osd tree"]["nodes"][-1]["device_class"] = "hdd"
    assert shortage(answers.maps(), ["node0"]) and not shortage(answers.maps(), ["node3"])


def test_a_failure_adds_to_what_is_down_until_that_has_recovered():
    assert failures.impact(Answers(5).stop(4).maps(), ["node3"]).blocked == ["vms"]
    assert failures.impact(Answers(5).stop(4, out=True).maps(), ["node3"]).blocked == []
    assert failures.impact(Answers(5).maps(), ["node2", "node3", "node4"]).lost == ["vms"]
    assert not failures.impact(Answers(5).maps(), ["node0", "node1"]).has_quorum
    assert failures.tolerance(Answers().stop(0).maps()).endswith("node1 and node2.")
