"""Requests for the network test, and for the roles of a node's interfaces."""

from __future__ import annotations

from typing import Literal, NotRequired, TypedDict

from cluster.control.access_requests import Flag
from cluster.control.request import Request

NetworkType = Literal["bridge", "vlan", "vxlan", "link", "migration", "replication"]
NodeResult = Literal["ok", "unreachable", "mtu", "missing"]


class NetworkResult(TypedDict):
    """`message` names the failing nodes and the fix. `nodes` has only the nodes that should be in the network."""

    type: NetworkType
    name: str
    bridge: NotRequired[str]
    tag: NotRequired[int]
    vnet: NotRequired[str]
    mtu: int
    status: Literal["ok", "warning", "error"]
    message: str
    nodes: dict[str, NodeResult]


class NodeWarning(TypedDict):
    node: str
    message: str


class NetworkReport(TypedDict):
    """`nodes` took part in the test. Failed networks are listed first."""

    ok: Flag
    nodes: list[str]
    networks: list[NetworkResult]
    warnings: list[NodeWarning]


class InterfaceRole(TypedDict):
    iface: str
    role: Literal["corosync", "migration", "replication", "storage"]
    address: str
    link: NotRequired[int]


class NetworkUsage(TypedDict):
    roles: list[InterfaceRole]
    warnings: list[str]


class RunNetworkTest(Request[NetworkReport], tag="network.test"):
    """Also tests `vlans`, on `bridge` or on all bridges."""

    user: str
    vlans: str = ""
    bridge: str = ""


class ReadNetworkUsage(Request[NetworkUsage], tag="network.usage"):
    user: str
