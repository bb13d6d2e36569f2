"""Which targets receive an alert, and which node sends it."""

from dataclasses import replace

from cluster.alerts import settings
from cluster.alerts.condition import Condition
from cluster.alerts.dispatch import Send
from cluster.alerts.routing import Subject, routed
from cluster.alerts.sender import Sender
from cluster.model import ClusterState, NodeState, Quorum

SETTINGS = settings.read(
    b"smtp: all\nntfy: off\n\tdisable 1\nheartbeat: uptime\ngotify: phone\n\tmin-severity critical\n"
    b"webhook: chat\n\tmin-severity warning\nntfy: shop\n\ttag web,DB\n\tpool shop\nrule: guest-cpu\n\tseverity info\n"
)


def test_a_target_receives_only_the_alerts_of_its_severity_tags_and_pools():
    subjects = {
        "node-gone/beta": Subject(), "clock/beta": Subject(), "guest-cpu/100": Subject(tags=frozenset({"db", "x"})),
        "guest-cpu/101": Subject(pool="shop"), "guest-cpu/102": Subject(pool="shop/test"),
        "guest-cpu/103": Subject(pool="shopping"),
    }  # fmt: skip
    due = [Send("raised", Condition(key, key.partition("/")[0], "beta", ""), 0) for key in subjects]
    assert [
        ([send.condition.key for send in notification.sends], [each.name for each in targets])
        for notification, targets in routed(due, SETTINGS, lambda condition: subjects[condition.key], 0)
    ] == [
        (["node-gone/beta"], ["all", "phone", "chat"]), (["clock/beta"], ["all", "chat"]),
        (["guest-cpu/100", "guest-cpu/101", "guest-cpu/102"], ["all", "shop"]), (["guest-cpu/103"], ["all"]),
    ]  # fmt: skip


def test_the_online_node_with_the_lowest_id_sends_and_without_quorum_only_after_15_seconds():
    nodes = tuple(NodeState(name, number, 1, online=number > 1) for name, number in (("a", 3), ("b", 2), ("c", 1)))
    well = ClusterState("b", "demo", 1, nodes, Quorum(True, 3, 2, 2))
    lost, sender = replace(well, quorum=Quorum(False, 5, 2, 3)), Sender()
    assert not Sender().is_local(replace(well, local_node="a"), 0)
    steps = ((well, 0), (lost, 10), (lost, 24), (lost, 25), (well, 26), (lost, 27))
    assert [sender.is_local(*each) for each in steps] == [True, False, False, True, True, False]
