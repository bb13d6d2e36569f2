"""Derives each node's state, and decides when a guest provably no longer runs on a failed node.

A lease cannot be renewed while the status has a `Fence` for its node, so a committed fence makes the lease expire.
"""

from __future__ import annotations

from msgspec.structs import replace

from cluster.availability.inputs import Inputs
from cluster.availability.status import Fence, Status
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


def node_states(inputs: Inputs, status: Status) -> dict[str, str]:
    """The state of each node, in Proxmox VE's terms. A removed node is listed while it has resources."""
    fenced = {each.node for each in status.service_status.values() if each.state == "fence"}
    states = {each.node: "gone" for each in status.service_status.values() if each.node not in inputs.hosts}
    for node, host in inputs.hosts.items():
        in_maintenance = status.wants_maintenance(node) or inputs.agent(node).mode == "maintenance"
        states[node] = "unknown" if not host.online else "maintenance" if in_maintenance else "online"
    return states | {node: "fence" for node in fenced if not inputs.is_online(node)}


def current_fences(inputs: Inputs, confirmed: set[str]) -> dict[str, Fence]:
    """The fences of the nodes that are still offline, with updated proofs. A node that returns may renew again."""
    fences = {}
    for node, fence in inputs.status.fences.items():
        if not inputs.is_online(node):
            proof = _proof(inputs, node, confirmed) or fence.proof
            fences[node] = replace(fence, proof=proof, trouble=inputs.troubles.get(node, ""))
    return fences


def is_fenced(inputs: Inputs, fence: Fence, sid: str, node: str, confirmed: set[str]) -> bool:
    """An expired lease covers only guarded guests. A power-off covers all, but only in the round that sees it."""
    if node in confirmed or node in inputs.off:
        return True
    agent = inputs.agent(node)
    return bool(fence.proof) and (sid in agent.guards or (fence.proof == WATCHDOG and agent.resets))


def _proof(inputs: Inputs, node: str, confirmed: set[str]) -> str:
    agent = inputs.agent(node)
    if node in confirmed or node in inputs.off:
        return CONFIRMED if node in confirmed else DEVICE
    if inputs.status.fences[node].proof:
        return ""
    if not agent.is_active:
        return RELEASED if agent.guards else ""
    if node not in inputs.lapsed:
        return ""
    return WATCHDOG if agent.watchdog_s else "" if node in inputs.hosts else GONE
