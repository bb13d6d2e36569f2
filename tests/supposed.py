"""What a made-up daemon answers when asked what would be: by the daemon's own way, from the nodes a test shows."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any

from cluster.control.what_if_requests import WhatIf
from cluster.health.what_if import scenario as what_if_text
from cluster.health.what_if.outcome import Configured
from cluster.model import Node, NodeState
from cluster.node.handlers.what_if import answer


def supposed(states: Iterable[NodeState], request: WhatIf) -> dict[str, Any]:
    nodes = tuple(Node(one.name, one.node_id, one.votes, one.links) for one in states)
    typed = what_if_text.read(
        nodes, request.off, request.split, request.links, witness=request.witness, anew=request.anew
    )
    return answer(Configured(nodes), typed)
