"""Declares a node permanently lost, so that half of the votes can remove it.

Half of the votes hold every acknowledged write, but the other half might make the same declaration. So the node must
not respond at any address, and a witness, if there is one, must vote for this side."""

from __future__ import annotations

from collections.abc import Collection

from cluster.corosync import conf
from cluster.corosync.conf.device_edits import device_of
from cluster.errors import Conflict, NoQuorum
from cluster.health.releases import DECLARES_GONE
from cluster.membership.configuration import is_link_change_pending
from cluster.membership.host import Host
from cluster.message import Message
from cluster.model import Node


async def declare_gone(
    host: Host, document: conf.Document, node: Node, user: str, reused: Collection[str] = ()
) -> None:
    """`reused` addresses belong to the node's successor. Raises NoQuorum without half of the votes, and Conflict."""
    name = node.name
    if not await host.may_go_on_without(node.node_id):
        raise NoQuorum(
            "Less than half of the votes are present, so acknowledged changes could be missing, and the cluster cannot "
            f"continue without {name}. Bring a node back online, or leave with force and create a new cluster."
        )
    if older := ", ".join(await host.members_before(DECLARES_GONE)):
        raise Conflict(
            f"Quire on {older} is older than {DECLARES_GONE} and cannot continue without {name}. Upgrade it first."
        )
    if addresses := ", ".join(each for each in (await host.answering_nodes()).get(name, ()) if each not in reused):
        raise Conflict(f"{name} answers at {addresses}, so it is not gone. Repair its links, or power it off.")
    quorum = (await host.engine_status()).quorum
    if device_of(document) is not None and (quorum is None or not quorum.quorate):
        raise Conflict(
            f"The witness does not give this side its vote, so {name} may still be running. Check the witness. "
            "If it is lost as well, lower the expected votes first."
        )
    await host.cluster_log(f"{user} declared {name} permanently lost")
    await host.declare_gone(node.node_id)
    if await is_link_change_pending(host):  # it cannot be ended without quorum, so this is not checked first
        raise Conflict(
            Message(
                "The vote of {name} was dropped, and the cluster continues without it. Confirm or revert the pending "
                "link change, and then repeat this operation.",
                name=name,
            )
        )
