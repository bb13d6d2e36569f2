"""The status tiles of the Cluster page."""

from __future__ import annotations

from dataclasses import replace

import pytest

from cluster.model import ClusterState, LinkState, NodeState, Quorum
from datacenter.membership.overview import links_tile, qdevice_tile, quorum_tile, tolerance_tile


def cluster(*votes: int, offline: int = 0, qdevice: int = 0) -> ClusterState:
    """The last `offline` nodes are offline."""
    nodes = tuple(
        NodeState(f"n{id_}", id_, each, online=id_ <= len(votes) - offline) for id_, each in enumerate(votes, 1)
    )
    expected, present = sum(votes) + qdevice, sum(node.votes for node in nodes if node.online) + qdevice
    return ClusterState("n1", "office", 1, nodes, Quorum(present > expected // 2, expected, present, expected // 2 + 1))


@pytest.mark.parametrize(
    ("state", "value", "level"),
    [
        (cluster(1), "None", ""),
        (cluster(1, 1), "None", "warning"),
        (cluster(1, 1, 1), "1 node", ""),
        (cluster(1, 1, 1, offline=1), "None", "warning"),
        (cluster(1, 1, 1, offline=2), "–", ""),
        (cluster(*[1] * 30), "14 nodes", ""),
        (cluster(3, 1, 1), "None", "warning"),
        (cluster(2, 2, 1, 1, 1), "1 node", ""),
    ],
)
def test_fault_tolerance_assumes_that_the_nodes_with_most_votes_fail(
    state: ClusterState, value: str, level: str
) -> None:
    tile = tolerance_tile(state)
    assert (tile.value, tile.level) == (value, level)


def test_a_qdevice_keeps_quorum_but_does_not_keep_the_configuration_writable() -> None:
    tile = tolerance_tile(cluster(1, 1, qdevice=1))
    assert tile.value == "1 node" and "read-only" in tile.note
    assert "read-only" not in tolerance_tile(cluster(1, 1, 1)).note


def test_the_quorum_tile_counts_votes() -> None:
    lost = quorum_tile(cluster(1, 1, 1, offline=2))
    assert (lost.value, lost.level, lost.note) == ("No quorum", "bad", "1 of 3 votes, 2 needed")
    assert (
        quorum_tile(replace(cluster(1), quorum=None, problem="corosync has stopped.")).note == "corosync has stopped."
    )


def test_a_link_counts_once_and_is_down_if_either_end_reports_that() -> None:
    state = cluster(1, 1)
    assert links_tile(state).value == "–"
    one = replace(state.nodes[0], link_states=(LinkState(2, 0, True, 400), LinkState(2, 1, True, 300)))
    other = replace(state.nodes[1], link_states=(LinkState(1, 0, True, 450), LinkState(1, 1, False)))
    tile = links_tile(replace(state, nodes=(one, other)))
    assert (tile.value, tile.suffix, tile.level, tile.note) == ("1", "of 2 up", "warning", "Highest latency 0.45 ms")


def test_a_qdevice_is_recommended_only_for_an_even_node_count() -> None:
    assert qdevice_tile(cluster(1, 1)).note.startswith("Recommended")
    assert qdevice_tile(cluster(1, 1, 1)).note.startswith("Not needed")
