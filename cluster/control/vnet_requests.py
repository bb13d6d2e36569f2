"""Requests about the state of the virtual networks on the nodes."""

from __future__ import annotations

from typing import Literal, NotRequired, TypedDict

from cluster.control.request import Request


class VnetStatusRow(TypedDict):
    """A VNet on one node. `statusmsg` is the reason for the status, or a warning about an available VNet."""

    vnet: str
    status: Literal["available", "pending", "error"]
    statusmsg: NotRequired[str]
    mtu: NotRequired[int]


class ZoneStatusRow(TypedDict):
    """A zone on one node. Its status is the worst one of its VNets."""

    node: str
    zone: str
    status: Literal["available", "pending", "error"]
    vnets: list[VnetStatusRow]


class ZoneStatuses(Request[list[ZoneStatusRow]], tag="sdn.node-status"):
    """The applied zones that the user may see, on one node or on all. Any node can answer."""

    user: str
    node: str = ""
