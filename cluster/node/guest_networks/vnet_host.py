"""Brings this host's interfaces, nftables table and DHCP servers in line with the VNets. Idempotent."""

from __future__ import annotations

import asyncio
import socket
import time
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from pathlib import Path

from cluster.errors import QuireError, Unavailable
from cluster.guests.vlans import Vlan
from cluster.message import Message
from cluster.netconfig import iproute
from cluster.network.sdn.model import Allocation, Sdn
from cluster.network.vnets import dhcp
from cluster.network.vnets import routes as routing_table
from cluster.network.vnets.peers import peers_of
from cluster.network.vnets.report import NodeReport, VnetState
from cluster.network.vnets.routes import Route
from cluster.network.vnets.ruleset import gateways_of
from cluster.node.guest_networks import iptables, sysctl, vlan_plan, vnet_plan
from cluster.node.guest_networks import vnet_commands as commands
from cluster.node.guest_networks.dnsmasq import Dnsmasq
from cluster.node.guest_networks.routing import Routing
from cluster.node.guest_networks.unmanaged import Unmanaged
from cluster.node.guest_networks.vlan_plan import Link, Links
from cluster.node.guest_networks.vnet_plan import Plan, Tunnel

RETRY_S = 10.0  # a failed attempt changes interfaces, which would start the next pass at once
REPORTED_MAX = 2000  # routes, and interfaces


@dataclass(frozen=True, slots=True)
class _Failure:
    plan: Plan
    reason: str
    retry_s: float


class VnetHost:
    """`folder` is for files that must survive the daemon, but not a reboot."""

    def __init__(self, node: str, folder: Path, unmanaged: Unmanaged | None = None) -> None:
        self._unmanaged = unmanaged
        self._node, self._routing, self.dnsmasq = node, Routing(folder / "forwarding.json"), Dnsmasq(folder)
        self._failures: dict[str, _Failure] = {}
        self._flooded: dict[str, Tunnel] = {}

    async def apply(
        self, sdn: Sdn, allocations: Sequence[Allocation], node_addresses: Mapping[str, str], *, retry: bool = False
    ) -> NodeReport:
        """A VNet that fails does not affect the others. Raises QuireError or OSError if the host cannot be read."""
        links = await iproute.links()
        routes = [each for each in await _routes() if not vnet_plan.is_ours(links.get(each.interface, {}))]
        vnets = [each for each in sdn.vnets.values() if each.zone.is_on(self._node)]
        peers = {name: peers_of(zone, node_addresses) for name, zone in sdn.zones.items() if zone.type == "vxlan"}
        nodes = set(node_addresses.values())
        plans = [vnet_plan.plan_of(each, peers.get(each.zone.name, ()), links, routes, nodes) for each in vnets]
        if self._unmanaged:
            names = (name for each in plans if not each.problem for name in (each.vnet.name, *each.uplinks))
            await self._unmanaged.declare(names, links)
        await self.dnsmasq.stop_others([each.name for each in vnets if dhcp.served_subnets(each)])
        if obsolete := list(commands.deleting_obsolete(plans, links)):
            await iproute.batch("ip", obsolete)
            links = await iproute.links()
        self._failures = {
            each.vnet.name: failure
            for each in plans
            if (failure := self._failures.get(each.vnet.name))
            and (failure.plan == each and not retry and time.monotonic() < failure.retry_s)
        }
        states = await self._provide_all(plans, allocations, peers, links)
        own_routes = sorted({(str(each.network), each.interface) for each in routes if not each.is_default})
        interfaces = vnet_plan.host_interfaces(links)
        return NodeReport(sdn.version, states, tuple(own_routes[:REPORTED_MAX]), tuple(interfaces[:REPORTED_MAX]))

    async def _provide_all(
        self, plans: list[Plan], allocations: Sequence[Allocation], peers: Mapping[str, Sequence[str]], links: Links
    ) -> tuple[VnetState, ...]:
        # The rules for a VNet with a problem stay while its bridge does, but must never name a foreign interface.
        vnets = [each.vnet for each in plans if not each.problem or vnet_plan.is_ours(links.get(each.vnet.name, {}))]
        port_vlans = await iproute.port_vlans() if any(each.vlan for each in plans) else []
        try:
            needed = await self._routing.protect(vnets, peers, links)
            plans = [await self._attempt(each, allocations, links, port_vlans) for each in plans]
            self._routing.enable(vnets, needed, links)
        except (QuireError, OSError) as error:
            if not plans:
                raise
            reason = Message("The node's nftables rules or forwarding cannot be set up: {error}", error=_text(error))
            plans = [replace(each, problem=each.problem or reason) for each in plans]
        dropped = await iptables.dropped(vnets) if vnets else {}
        return tuple(
            VnetState(each.vnet.name, "error", each.problem)
            if each.problem
            else VnetState(each.vnet.name, "available", dropped.get(each.vnet.name) or each.warning, each.mtu)
            for each in plans
        )

    async def _attempt(
        self, plan: Plan, allocations: Sequence[Allocation], links: Links, port_vlans: Sequence[Link]
    ) -> Plan:
        """Returns the plan with what went wrong."""
        name = plan.vnet.name
        await asyncio.sleep(0)  # an unchanged VNet runs no program, and there may be hundreds
        if not plan.problem and name not in self._failures:
            try:
                await self._provide(plan, allocations, links, port_vlans)
            except (QuireError, OSError) as error:
                self._failures[name] = _Failure(plan, _explained(plan, error), time.monotonic() + RETRY_S)
        if name in self._failures:
            return replace(plan, problem=self._failures[name].reason)
        if plan.vlan and not plan.problem:
            return replace(
                plan, warning=next(vlan_plan.warnings(plan.vnet.zone.name, plan.vlan, links, port_vlans), "")
            )
        return plan

    async def _provide(
        self, plan: Plan, allocations: Sequence[Allocation], links: Links, port_vlans: Sequence[Link]
    ) -> None:
        vnet, name = plan.vnet, plan.vnet.name
        await iproute.batch("ip", [*commands.isolating(plan, links), *commands.shaping_bridge(plan, self._node, links)])
        has_ipv6 = any(":" in each.cidr for each in gateways_of(vnet))
        sysctl.write(
            [
                ((6, name, "accept_ra"), "0"),
                ((6, name, "disable_ipv6"), "0" if has_ipv6 else "1"),
                ((4, name, "arp_ignore"), "1"),  # a guest may use an address that the host has elsewhere
            ]
        )
        if plan.vlan:
            await _link_vlan(plan, plan.vlan, links, port_vlans)
        if plan.tunnel:
            await self._link_tunnel(plan, plan.tunnel, links)
        await iproute.batch("ip", commands.activating(plan, links))
        if dhcp.served_subnets(vnet):
            await self.dnsmasq.serve(name, socket.if_nametoindex(name), dhcp.config_of(vnet, plan.mtu, allocations))

    async def _link_tunnel(self, plan: Plan, tunnel: Tunnel, links: Links) -> None:
        if commands.has_tunnel(plan, tunnel, links):
            await iproute.batch("ip", commands.resizing_uplinks(plan, links))
        else:
            self._flooded.pop(tunnel.name, None)
            await iproute.batch("ip", commands.creating_tunnel(plan, tunnel))
            await iproute.batch("bridge", commands.trunking_tunnel(plan, tunnel))
            sysctl.disable_ipv6(tunnel.name)
            await iproute.batch("ip", commands.connecting_tunnel(plan, tunnel))
        if self._flooded.get(tunnel.name) != tunnel:
            await iproute.batch("bridge", commands.flooding(tunnel, await iproute.fdb(tunnel.name)))
            self._flooded[tunnel.name] = tunnel


async def _link_vlan(plan: Plan, vlan: Vlan, links: Links, port_vlans: Sequence[Link]) -> None:
    if vlan_plan.is_connected(vlan, links, port_vlans):
        await iproute.batch("ip", commands.resizing_uplinks(plan, links))
    else:
        await iproute.batch("ip", vlan_plan.linking(vlan, links, vnet_plan.GROUP))
        await iproute.batch("bridge", vlan_plan.tagging(vlan, links))
        sysctl.disable_ipv6(vlan.uplink, vlan.parent_port)
        await iproute.batch("ip", vlan_plan.connecting(vlan))


async def _routes() -> list[Route]:
    tables = {version: await iproute.ip(f"-{version}", "route", "show") for version in (4, 6)}
    return [each for version, rows in tables.items() for each in routing_table.parse(version, rows)]


def _explained(plan: Plan, error: Exception) -> str:
    if isinstance(error, Unavailable) and isinstance(error.message, Message):
        return error.message
    if (plan.vlan or plan.vnet.vlan_aware) and "not supported" in _text(error):
        return Message("The kernel does not support VLAN filtering on bridges. {error}", error=_text(error))
    return Message("The VNet's interfaces cannot be set up: {error}", error=_text(error))


def _text(error: Exception) -> str:
    return error.message if isinstance(error, QuireError) else str(error)
