"""What each node reports about its VNets and about the networks that they must not collide with."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass
from typing import Literal

from cluster.message import Message
from cluster.network.sdn.model import Sdn

Status = Literal["available", "pending", "error"]


@dataclass(frozen=True, slots=True)
class VnetState:
    """`reason` explains a status other than available, or warns about an available VNet. `mtu` is 0 if unknown."""

    name: str
    status: Status = "available"
    reason: str = ""
    mtu: int = 0


@dataclass(frozen=True, slots=True)
class NodeReport:
    """`version` is the applied one. `routes` (network and interface) and `interfaces` are the host's own: those of
    VNets and guests are left out, and so are default routes."""

    version: int = 0
    vnets: tuple[VnetState, ...] = ()
    routes: tuple[tuple[str, str], ...] = ()
    interfaces: tuple[str, ...] = ()


def states_of(
    node: str, names: Iterable[str], version: int, report: NodeReport | None, *, is_online: bool
) -> list[VnetState]:
    """The state of each named VNet on a node that should have applied `version`."""
    if not is_online:
        reason = Message("{node} is offline.", node=node)
    elif report is None:
        reason = Message("{node} has not reported its VNets. If it runs release 0.2.0, upgrade it.", node=node)
    else:
        reason = Message("{node} has not applied the latest SDN configuration yet.", node=node)
    known = {each.name: each for each in report.vnets} if is_online and report and report.version == version else {}
    return [known.get(name) or VnetState(name, "pending", reason) for name in names]


def worst(statuses: Iterable[Status]) -> Status:
    found = set(statuses)
    return "error" if "error" in found else "pending" if "pending" in found else "available"


def simulated_report(node: str, sdn: Sdn) -> NodeReport:
    """The report of a node that does not change its host."""
    vnets = (
        VnetState(name, mtu=vnet.zone.mtu or (1450 if vnet.zone.type == "vxlan" else 1500))
        for name, vnet in sdn.vnets.items()
        if vnet.zone.is_on(node)
    )
    return NodeReport(sdn.version, tuple(vnets))
