"""Constructs the handlers of host networks, SDN and the firewall."""

from __future__ import annotations

from cluster.node.access.bridges import BridgeAccess
from cluster.node.firewall.handlers import FirewallHandlers
from cluster.node.guest_networks.handlers import VnetStatusHandlers
from cluster.node.host_network.handlers import HostNetworkHandlers
from cluster.node.network_rollout.handlers import RolloutHandlers
from cluster.node.network_rollout.member import Member
from cluster.node.network_test.handlers import NetworkTestHandlers
from cluster.node.wiring.services import Services


def build_handlers(node: Services) -> list[object]:
    access, name = node.access, node.options.name
    return [
        _host_network(node),
        RolloutHandlers(name, rollout_member(node), node.tasks, access.rights, node.peer_lines.open),
        NetworkTestHandlers(name, node.network_test, access.rights),
        *node.sdn.handlers(node.tasks, access),
        VnetStatusHandlers(node.guest_networks.running, node.guest_networks.reports, access.rights),
        FirewallHandlers(name, node.firewall, node.guests.containers.host, access.rights),
    ]


def _host_network(node: Services) -> HostNetworkHandlers:
    access, name = node.access, node.options.name
    return HostNetworkHandlers(name, node.host_network, access.rights, BridgeAccess(access.rights, node.local_store))


def rollout_member(node: Services) -> Member:
    return Member(node.options.name, _host_network(node), node.tasks, node.access.rights)
