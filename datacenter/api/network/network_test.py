"""The network test, and the roles of a node's interfaces. Specific to Quire."""

from __future__ import annotations

from typing import Annotated

from msgspec import Meta

from cluster.control.network_test_requests import NetworkReport, NetworkUsage, ReadNetworkUsage, RunNetworkTest
from datacenter.api.endpoint import Endpoint, Parameters
from datacenter.api.guests.vms import OfNode
from datacenter.api.pass_through import asks
from datacenter.api.permission import AUDIT, NODE_AUDIT

TEST_TIMEOUT_S, USAGE_TIMEOUT_S = 130.0, 30.0


class ExtraVlans(Parameters, kw_only=True):
    """The VLANs that guests and VNets use are always tested. `vlans` adds others, on `bridge` or on all bridges."""

    vlans: Annotated[str, Meta(max_length=4096, description="VLAN IDs and ranges, like 10,20-29")] | None = None
    bridge: Annotated[str, Meta(max_length=15, description="a bridge name")] | None = None


ENDPOINTS = (
    Endpoint(
        "POST",
        "/cluster/network-test",
        "Have the nodes probe each other on every bridge, in every VLAN and at full MTU.",
        asks(RunNetworkTest, TEST_TIMEOUT_S),
        AUDIT,
        ExtraVlans,
        NetworkReport,
    ),
    Endpoint(
        "GET",
        "/nodes/{node}/network-usage",
        "List the interfaces that carry cluster, migration and storage traffic.",
        asks(ReadNetworkUsage, USAGE_TIMEOUT_S),
        NODE_AUDIT,
        OfNode,
        NetworkUsage,
        on_node=True,
    ),
)
