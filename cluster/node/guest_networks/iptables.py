"""Finds the VNets and routed bridges whose traffic iptables drops, as it does once Docker has started."""

from __future__ import annotations

from collections.abc import Sequence

from cluster.errors import Unavailable
from cluster.health.hosts.iptables import ForwardChain
from cluster.message import Message
from cluster.network.host.model import Change
from cluster.network.host.topology import held, is_portless_bridge
from cluster.network.sdn.model import Vnet
from cluster.network.vnets.ruleset import gateways_of
from cluster.node.checks.host_facts import HostFiles
from cluster.process import aio
from cluster.process.base import SYSTEM_ENVIRONMENT

TIMEOUT_S = 10.0


async def dropped(vnets: Sequence[Vnet]) -> dict[str, str]:
    """A warning for each such VNet. Routed traffic always passes FORWARD, bridged traffic only with br_netfilter."""
    files, found = HostFiles(), dict[str, str]()
    for family in ("iptables", "ip6tables"):
        bridged = files.filtered_bridges(family)
        routed = [
            each.name
            for each in vnets
            if any((":" in one.cidr) == (family == "ip6tables") for one in gateways_of(each))
        ]
        names = [each.name for each in vnets if each.name in bridged or each.name in routed]
        found = await _warnings(family, names, routed) | found
    return found


async def dropped_routes(change: Change) -> list[str]:
    """The warnings for the routed bridges that the change creates or edits."""
    changed = (change.after[name] for name in change.names if name in change.after)
    bridges, found = [each for each in changed if each.forwarding and is_portless_bridge(each)], list[str]()
    for family, version in (("iptables", 4), ("ip6tables", 6)):
        names = [each.name for each in bridges if any(one.version == version for one in held(each))]
        found += (await _warnings(family, names, names)).values()
    return found


async def _warnings(family: str, names: Sequence[str], routed: Sequence[str]) -> dict[str, str]:
    found: dict[str, str] = {}
    for program in HostFiles().filter_programs(family) if names else ():
        chain = ForwardChain(await _saved(program))
        for name in (each for each in names if chain.verdict(each, is_routed=each in routed) == "dropped"):
            found.setdefault(name, _warning(program, name))
    return found


async def _saved(program: str) -> str:
    try:
        ran = await aio.run(f"{program}-save", "-t", "filter", timeout_s=TIMEOUT_S, environment=SYSTEM_ENVIRONMENT)
    except Unavailable:  # the host check reports rules that cannot be read
        return ""
    return ran.text


def _warning(program: str, name: str) -> str:
    return Message(
        "The FORWARD chain of {program} drops the traffic of {vnet}. Docker sets this policy when it starts. "
        "Accept the traffic, now and at every boot, with: {command}",
        program=program,
        vnet=name,
        command=" && ".join(f"{program} -I FORWARD {side} {name} -j ACCEPT" for side in ("-i", "-o")),
    )
