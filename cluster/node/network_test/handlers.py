"""Handlers for the network test."""

from __future__ import annotations

from dataclasses import dataclass

from cluster.control.network_test_requests import (
    InterfaceRole,
    NetworkReport,
    NetworkUsage,
    ReadNetworkUsage,
    RunNetworkTest,
)
from cluster.network.probes.usage import Use
from cluster.node.access import require
from cluster.node.access.rights import Rights
from cluster.node.dispatch import handles
from cluster.node.network_test.service import NetworkTest


@dataclass(frozen=True)
class NetworkTestHandlers:
    node: str
    test: NetworkTest
    rights: Rights

    @handles(RunNetworkTest, require.audit)
    async def run(self, request: RunNetworkTest) -> NetworkReport:
        return await self.test.run(request.vlans, request.bridge)

    @handles(ReadNetworkUsage, require.active_user)
    async def usage(self, request: ReadNetworkUsage) -> NetworkUsage:
        self.rights.demand(request.user, f"/nodes/{self.node}", "Sys.Audit")
        usage = await self.test.usage()
        return {"roles": [_row(use) for use in usage.uses()], "warnings": usage.warnings()}


def _row(use: Use) -> InterfaceRole:
    row = InterfaceRole(iface=use.interface, role=use.role, address=use.address)
    if use.role == "corosync":
        row["link"] = use.link
    return row
