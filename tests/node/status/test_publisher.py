"""Which changes of the cluster's state are published."""

from dataclasses import replace

from cluster.model import ClusterState, MachineState, NodeState, Sample, StorageState
from cluster.node.status.publisher import Publisher


def test_new_figures_publish_only_their_node():
    publisher, changes = Publisher(lambda: 0.0), []
    alpha, beta = NodeState("alpha", 1, 1), NodeState("beta", 2, 1)
    publisher.show(ClusterState("alpha", nodes=(alpha, beta)))
    publisher.subscribe(changes.append)
    for fields, topics in (
        ({}, []),
        ({"sample": Sample(1), "clock_apart_s": 3}, ["node"]),
        ({"machines": (MachineState(100, "running", 0),), "storages": (StorageState("a", True, 0),)}, ["node"]),
        ({"online": True}, ["cluster", "node"]),
        ({"maintenance": True}, ["cluster", "node"]),
    ):
        changes.clear()
        beta = replace(beta, **fields)
        publisher.show(ClusterState("alpha", nodes=(alpha, beta)))
        assert [each.topic for each in changes] == topics, fields
    assert [publisher.name_of(each) for each in (2, 3)] == ["beta", None]
