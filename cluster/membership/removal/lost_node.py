"""A member that never comes back, where the others are too few to take it out: half of the votes and a person's word.

Half of the votes have everything that was ever acknowledged, so none of it is lost (docs/decisions/0108). What they
cannot know is whether the other half says the same of them. So what can be looked at speaks first: the node must answer
nowhere, and a witness, where there is one, must give this side its vote. The removal itself is `remove_node.py`.
"""

from __future__ import annotations

from cluster.corosync import conf
from cluster.corosync.conf.device_edits import device_of
from cluster.errors import Conflict, NoQuorum
from cluster.health.releases import DECLARES_GONE
from cluster.membership.host import Host
from cluster.model import Node


async def declare_gone(host: Host, document: conf.Document, node: Node, user: str) -> None:
    """The store goes on without that node's vote. Raises NoQuorum where less than half is here, Conflict where
    something speaks against it, Unavailable."""
    name = node.name
    if not await host.may_go_on_without(node.node_id):
        raise NoQuorum(
            "Less than half of the votes are here. The others may have acknowledged changes that are not, so nobody "
            f"goes on without {name}. Bring a node back, or let this one leave with force and begin a new cluster."
        )
    if older := await host.members_before(DECLARES_GONE):
        said = f"Quire on {', '.join(older)} is older than {DECLARES_GONE} and cannot go on without {name}."
        raise Conflict(f"{said} Upgrade it first.")
    answering = (await host.answering_nodes()).get(name, ())
    if answering:
        said = f"{name} answers at {', '.join(answering)}, so it is not gone."
        raise Conflict(f"{said} Mend the links to it, or switch it off for good.")
    quorum = (await host.engine_status()).quorum
    if device_of(document) is not None and (quorum is None or not quorum.quorate):
        raise Conflict(
            f"The witness does not give this side its vote, so {name} may be alive where it does. Look at the witness. "
            "If it is lost as well, let corosync expect fewer votes first."
        )
    await host.cluster_log(f"{user} declared {name} gone for good")
    await host.declare_gone(node.node_id)
