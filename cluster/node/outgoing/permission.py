"""The permission to make a node connect to an address that the user chooses."""

from __future__ import annotations

from cluster.node.access.rights import Rights


def demand_network(rights: Rights, user: str, node: str) -> None:
    """Such a request reveals which hosts the node can reach. Raises Forbidden."""
    if not rights.may(user, f"/nodes/{node}", "Sys.AccessNetwork"):
        rights.demand(user, "/", "Sys.Audit")
        rights.demand(user, "/", "Sys.Modify")
