"""Constructs the handlers of the acceptance test."""

from __future__ import annotations

from cluster.acceptance import plan
from cluster.node.acceptance.handlers import AcceptanceHandlers
from cluster.node.acceptance.local import LocalSteps
from cluster.node.acceptance.reset import Reset
from cluster.node.acceptance.vm import Nodes
from cluster.node.wiring.services import Services


def build_handlers(node: Services) -> list[object]:
    nodes = Nodes(node.acceptance, acceptance_steps(node), node.peer_lines.open)
    return [AcceptanceHandlers(nodes, node.storages.all, node.tasks, node.access.rights)]


def acceptance_steps(node: Services) -> LocalSteps:
    async def bridges() -> dict[str, str]:
        configured, usage = await node.network_host.layout(), await node.network_test.usage()
        return plan.bridges(configured, usage.layout, await node.host_network.users.links())

    records, folder = node.acceptance, node.options.runtime_dir
    reset = Reset(records, node.guests, node.availability, node.system, node.tasks, folder / "acceptance-reset")
    image = folder / "acceptance-guest.raw"
    return LocalSteps(records, node.guests, node.backups, bridges, node.tasks, reset, image)
