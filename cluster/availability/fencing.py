"""How each node stands in the master's eyes, and when it is proven that a guest runs there no more.

A lease is renewed by a read that a majority confirms, and not while the status has a `Fence` for the node. So once
that is committed, the lease ends by itself. Reasons: docs/decisions/high-availability.md.
"""

from __future__ import annotations

from msgspec.structs import replace

from cluster.availability.situation import Situation
from cluster.availability.status import UNHEARD, Fence, Status
from cluster.message import Message

RELEASED, WATCHDOG, DEVICE, CONFIRMED, GONE = "released", "watchdog", "device", "confirmed", "gone"


def explain(proof: str, node: str) -> str:
    return {
        RELEASED: Message("{node} stopped its guests and released its HA lease.", node=node),
        WATCHDOG: Message("The HA lease of {node} expired, and its watchdog fenced it.", node=node),
        DEVICE: Message("A fence device powered off {node}.", node=node),
        CONFIRMED: Message("An administrator confirmed that {node} is powered off.", node=node),
        GONE: Message("{node} was removed from the cluster, and its HA lease expired.", node=node),
    }.get(proof, "")


def is_online(now: Situation, node: str) -> bool:
    return node in now.hosts and now.hosts[node].online


def node_states(now: Situation, status: Status) -> dict[str, str]:
    """As Proxmox VE names them. A node that is no member any more is named while it has resources."""
    fenced = {each.node for each in status.service_status.values() if each.state == "fence"}
    found = {each.node: "gone" for each in status.service_status.values() if each.node not in now.hosts}
    for node, host in now.hosts.items():
        is_away = status.wants_maintenance(node) or now.agents.get(node, UNHEARD).mode == "maintenance"
        found[node] = "unknown" if not host.online else "maintenance" if is_away else "online"
    return found | {node: "fence" for node in fenced if not is_online(now, node)}


def standing(now: Situation, confirmed: set[str]) -> dict[str, Fence]:
    """The fences of nodes that are still silent, with what is proven by now. One that is back has its lease again."""
    return {
        node: replace(fence, proof=_proof(now, node, confirmed) or fence.proof, trouble=now.troubles.get(node, ""))
        for node, fence in now.status.fences.items()
        if not is_online(now, node)
    }


def has_ended(now: Situation, fence: Fence, sid: str, node: str, confirmed: set[str]) -> bool:
    """A lease speaks only for the guests that the node has pledged. That a node is off holds only for that moment."""
    if node in confirmed or node in now.off:
        return True
    agent = now.agents.get(node, UNHEARD)
    return bool(fence.proof) and (sid in agent.guards or (fence.proof == WATCHDOG and agent.resets))


def _proof(now: Situation, node: str, confirmed: set[str]) -> str:
    agent = now.agents.get(node, UNHEARD)
    if node in confirmed or node in now.off:
        return CONFIRMED if node in confirmed else DEVICE
    if now.status.fences[node].proof:
        return ""
    if not agent.is_active:
        return RELEASED if agent.guards else ""
    if node not in now.lapsed:
        return ""
    return WATCHDOG if agent.watchdog_s else "" if node in now.hosts else GONE
