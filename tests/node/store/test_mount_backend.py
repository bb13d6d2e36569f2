"""The counters in `.members` and `.version`."""

from __future__ import annotations

import json
from types import SimpleNamespace
from typing import Any, cast

import pytest

from cluster.model import ClusterState, NodeState
from cluster.node.engine.configuration_check import ConfigurationCheck
from cluster.node.status.keys import StatusKeys
from cluster.node.store.local_store import LocalStore
from cluster.node.store.mount_backend import MountBackend
from cluster.replica.tree import Tree
from tests.cast import ALPHA, BETA


class Harness:
    """A mount backend and its cluster state."""

    def __init__(self) -> None:
        self.state: ClusterState | None = None
        self.keys = StatusKeys(lambda: ALPHA.node_id, lambda: 0.0, lambda payload: None)
        local_store = SimpleNamespace(tree=Tree(), replica=SimpleNamespace(node_id=ALPHA.node_id, writable=True))
        self.backend = MountBackend(
            "alpha",
            cast(LocalStore, local_store),
            self.keys,
            lambda: self.state,
            lambda limit: [],
            cast(ConfigurationCheck, None),
            print,
        )

    def publish(self, **of_beta: Any) -> None:
        alpha = NodeState("alpha", ALPHA.node_id, 1, online=True)
        beta = NodeState("beta", BETA.node_id, 1, **of_beta)
        self.state = ClusterState("alpha", "facts", 1, (alpha, beta))
        self.backend.on_cluster_state(self.state)

    def read(self, name: str) -> Any:
        return json.loads(self.backend.virtual(name))


@pytest.fixture
def harness() -> Harness:
    return Harness()


def test_the_members_version_changes_only_with_its_content(harness: Harness) -> None:
    harness.publish(online=False)
    before = harness.read(".members")["version"]
    harness.publish(online=False, since_s=5.0)
    assert harness.read(".members")["version"] == before
    for count, told in enumerate(({"online": True}, {"online": True, "address": "10.0.0.2"}, {"online": False}), 1):
        harness.publish(**told)
        assert harness.read(".members")["version"] == before + count
        assert harness.read(".version")["clinfo"] == before + count


def test_version_lists_only_nodes_with_status_keys(harness: Harness) -> None:
    assert harness.read(".version")["kvstore"] == {}
    harness.keys.set("tasklist", b"[]")
    harness.keys.set("tasklist", b"[1]")
    assert harness.read(".version")["kvstore"] == {"alpha": {"tasklist": 1}}
    harness.publish(online=True)
    assert harness.read(".version")["kvstore"] == {"alpha": {"tasklist": 1}}
