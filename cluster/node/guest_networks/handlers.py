"""Handlers for the state of the virtual networks on the nodes."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from dataclasses import dataclass

from cluster.control.vnet_requests import VnetStatusRow, ZoneStatuses, ZoneStatusRow
from cluster.errors import NotFound
from cluster.message import Message
from cluster.network.sdn.model import Sdn
from cluster.network.vnets.report import VnetState, worst
from cluster.node.access import require
from cluster.node.access.rights import Rights
from cluster.node.dispatch import handles
from cluster.node.guest_networks.reports import VnetReports

SEEING = frozenset({"SDN.Audit", "SDN.Allocate", "SDN.Use"})


@dataclass(frozen=True)
class VnetStatusHandlers:
    running: Callable[[], Sdn]
    reports: VnetReports
    rights: Rights

    @handles(ZoneStatuses, require.active_user)
    async def statuses(self, request: ZoneStatuses) -> list[ZoneStatusRow]:
        nodes = sorted(self.reports.nodes())
        if request.node and request.node not in nodes and not self.reports.is_witness(request.node):
            raise NotFound(Message("Node {node} is not a member of this cluster.", node=request.node))
        return [row for node in nodes if request.node in ("", node) for row in self._zones(request.user, node)]

    def _zones(self, user: str, node: str) -> Iterator[ZoneStatusRow]:
        sdn = self.running()
        by_zone: dict[str, list[VnetState]] = {name: [] for name, zone in sdn.zones.items() if zone.is_on(node)}
        for state in self.reports.states(node, sdn):
            by_zone[sdn.vnets[state.name].zone.name].append(state)
        for zone, states in sorted(by_zone.items()):
            rows = [_row(each) for each in states if self._may_see(user, f"/sdn/zones/{zone}/{each.name}")]
            if rows or self._may_see(user, f"/sdn/zones/{zone}"):
                yield {"node": node, "zone": zone, "status": worst(each.status for each in states), "vnets": rows}

    def _may_see(self, user: str, path: str) -> bool:
        return not SEEING.isdisjoint(self.rights.held(user, path))


def _row(state: VnetState) -> VnetStatusRow:
    row = VnetStatusRow(vnet=state.name, status=state.status)
    if state.reason:
        row["statusmsg"] = state.reason
    if state.mtu:
        row["mtu"] = state.mtu
    return row
