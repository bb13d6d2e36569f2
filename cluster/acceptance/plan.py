"""Which nodes can take part, which bridges are usable, and where the VM migrates."""

from __future__ import annotations

from collections.abc import Mapping, Sequence, Set
from typing import NamedTuple

from cluster.control.acceptance_requests import CheckStatus
from cluster.health.releases import is_before
from cluster.message import Message, listed
from cluster.model import NodeState
from cluster.network.host.model import Interface, Layout, Link

FIRST_RELEASE = "0.5.0"


class Obstacle(NamedTuple):
    status: CheckStatus
    message: str
    advice: str = ""


def node_obstacle(node: NodeState, engine: str = "") -> Obstacle | None:
    name = node.name
    if not node.online and not node.local:
        advice = Message("Start the node, or select only the other nodes.")
        return Obstacle("error", Message("{name} is offline.", name=name), advice)
    if engine == "simulated" and not node.local:
        return Obstacle("skipped", Message("{name} is simulated, and has no daemon.", name=name))
    if node.is_witness:
        return Obstacle("skipped", Message("{name} is a witness node, and runs no guests.", name=name))
    if is_before(node.version, FIRST_RELEASE):
        message = Message("{name} runs Quire {version}, which lacks this test.", name=name, version=node.version)
        return Obstacle("error", message, Message("Upgrade the node, or select only the other nodes."))
    if node.maintenance:
        advice = Message("Exit maintenance mode, or select only the other nodes.")
        return Obstacle("error", Message("{name} is in maintenance mode.", name=name), advice)
    return None


def bridges(configured: Layout, running: Layout, links: Mapping[str, Link]) -> dict[str, str]:
    """The configured bridges that guests may use, each with its problem, if any."""
    linked = {name for name, link in links.items() if link.carrier}
    return {
        name: _bridge_problem(each.ports, running.get(name), linked)
        for name, each in configured.items()
        if each.type == "bridge" and (each.autostart or name in running) and (each.ports or name.startswith("vmbr"))
    }


def _bridge_problem(ports: Sequence[str], running: Interface | None, linked: Set[str]) -> str:
    if running is None:
        return Message("The bridge is configured, but does not exist.")
    if detached := [port for port in ports if port not in running.ports]:
        return Message("The bridge is not connected to its port {ports}.", ports=listed(detached))
    if ports and linked.isdisjoint(ports):
        return Message("The bridge's port {ports} has no link.", ports=listed(ports))
    if ports and running.name not in linked:
        return Message("The bridge is down.")
    return ""


def ring(nodes: Sequence[str]) -> list[tuple[str, str]]:
    """Each node is the source once and the target once, so the time grows linearly."""
    return list(zip(nodes, [*nodes[1:], *nodes[:1]], strict=True)) if len(nodes) > 1 else []
