"""The failure simulator's real response, for the nodes of a fake daemon."""

from __future__ import annotations

from collections.abc import Iterable

from cluster.control.what_if_requests import Simulation, WhatIf
from cluster.health.what_if.outcome import Configured
from cluster.model import Node, NodeState
from cluster.node.what_if.handlers import simulation


def supposed(states: Iterable[NodeState], request: WhatIf) -> Simulation:
    return simulation(Configured(tuple(Node(one.name, one.node_id, one.votes, one.links) for one in states)), request)
