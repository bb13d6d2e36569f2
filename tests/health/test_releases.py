"""Which release is older, and which node is upgraded next."""

from __future__ import annotations

from dataclasses import replace

import pytest

from cluster.health.releases import is_before, next_step
from cluster.model import ClusterState, NodeState, Revision, StoreState

OLD, NEW = "0.9.0", "0.10.0"


def cluster(*versions: str) -> ClusterState:
    names = ("alpha", "beta", "gamma", "delta")
    nodes = (
        NodeState(name, number, 1, online=True, version=version)
        for number, (name, version) in enumerate(zip(names, versions, strict=False), 1)
    )
    return ClusterState("alpha", "office", 1, tuple(nodes))


def with_node(state: ClusterState, place: int, **changes: object) -> ClusterState:
    nodes = list(state.nodes)
    nodes[place] = replace(nodes[place], **changes)  # type: ignore[arg-type]
    return replace(state, nodes=tuple(nodes))


def test_releases_are_compared_by_their_numbers() -> None:
    assert is_before(OLD, NEW) and not is_before(NEW, OLD) and not is_before(NEW, NEW)
    assert is_before("0.9.0~rc1", NEW) and not is_before("", NEW)


@pytest.mark.parametrize(
    ("versions", "said"),
    [
        ((NEW, NEW, NEW), ""),
        ((NEW, OLD, OLD), "Upgrade beta next."),
        ((NEW, NEW, OLD), "Upgrade gamma next."),
        ((NEW, "", NEW), ""),
        ((NEW, OLD), "Upgrade beta next. The configuration is read-only while the node restarts."),
    ],
)
def test_older_nodes_are_upgraded_one_after_the_other(versions: tuple[str, ...], said: str) -> None:
    assert next_step(cluster(*versions)) == said


def test_the_node_with_the_fewest_running_machines_goes_first() -> None:
    state = with_node(with_node(cluster(NEW, OLD, OLD), 1, running_guests=2), 2, running_guests=1)
    assert next_step(state) == "Upgrade gamma next."


def test_no_node_is_taken_down_where_its_vote_is_needed() -> None:
    waits = "Upgrade beta next, but wait until gamma can write again: the cluster has no spare vote."
    state = cluster(NEW, OLD, NEW)
    assert next_step(with_node(state, 2, online=False)) == waits
    behind = StoreState(True, "", Revision(1, 1), "", lagging=("gamma",))
    assert next_step(replace(state, store=behind)) == waits
    assert next_step(with_node(cluster(NEW, OLD, NEW, NEW), 2, online=False)) == waits


def test_an_older_node_that_is_off_is_upgraded_before_it_comes_back() -> None:
    assert next_step(with_node(cluster(NEW, OLD, NEW), 1, online=False)) == "Upgrade beta before rejoining the cluster."
