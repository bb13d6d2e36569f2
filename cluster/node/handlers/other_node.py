"""The node that a clone is asked to be made for."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cluster.errors import Conflict
from cluster.node.guests.provisioning import OtherNode

if TYPE_CHECKING:
    from cluster.node.parts import Parts


def other_node(node: Parts, name: str) -> OtherNode | None:
    """None for this one. Raises NotFound, and Conflict for one that is away."""
    if not name or node.forwarding.locate(name).local:
        return None
    if name not in node.forwarding.others():
        raise Conflict(f"node '{name}' is offline: the guest could not be started there or moved back")
    shared = (each.name for each in node.storages.all() if each.shared and (not each.nodes or name in each.nodes))
    return OtherNode(name, frozenset(shared))
