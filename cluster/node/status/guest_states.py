"""Looks up a guest's state among those that its node has reported, without a pass over all of them."""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Iterable
from dataclasses import replace
from operator import attrgetter

from cluster.model import ClusterState, MachineState, NodeState

_ID = attrgetter("guest_id")


def by_id(states: Iterable[MachineState]) -> tuple[MachineState, ...]:
    """The order that `NodeState.machines` must have."""
    return tuple(sorted(states, key=_ID))


def state_on(node: NodeState | None, guest_id: int) -> MachineState | None:
    states = node.machines if node else ()
    place = bisect_left(states, guest_id, key=_ID)
    return states[place] if place < len(states) and states[place].guest_id == guest_id else None


def with_state_of(cluster: ClusterState, guest_id: int | None) -> ClusterState:
    """Without the states of all other guests."""

    def narrowed(node: NodeState) -> NodeState:
        state = state_on(node, guest_id) if guest_id else None
        return replace(node, machines=(state,) if state else ())

    return replace(cluster, nodes=tuple(map(narrowed, cluster.nodes)))
