"""Responses to the requests about a node's network interfaces."""

from __future__ import annotations

from cluster.control import network_requests as ask
from cluster.network.host import rows
from cluster.network.host.model import Link
from cluster.network.host.usage import Usage
from tests.network.host.hosts import BRIDGE, DHCP, edited, host

CHANGE = edited(host(DHCP), BRIDGE, "create vmbr0.50 type=vlan mtu=1400")
LINKS = {"eno2": Link(active=True, carrier=True, physical=True, gateway="192.0.2.1")}
DIFF = "--- current\n+++ pending\n"
PREVIEW = {"changes": DIFF, "digest": "d" * 40, "interfaces": [], "confirm": 1, "warnings": []}


def answers(upid):
    listed = rows.listing(CHANGE, LINKS)
    status = {"manager": "ifupdown", "changes": DIFF, "digest": "d" * 40, "confirm": 1}
    return {
        ask.InterfaceList: lambda request: {"rows": listed, "changes": DIFF},
        ask.InterfaceRead: lambda request: listed[-1],
        ask.InterfaceEdit: lambda request: PREVIEW if request.dry_run else None,
        ask.NetworkStatus: lambda request: status | {"interfaces": rows.detailed(CHANGE, Usage(LINKS))},
        ask.NetworkCheck: lambda request: PREVIEW,
        ask.NetworkApply: lambda request: {"upid": upid},
        ask.NetworkConfirm: lambda request: None,
    }
