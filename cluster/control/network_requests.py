"""Requests about this node's bridges."""

from __future__ import annotations

from cluster.control.request import Request


class BridgeList(Request, tag="bridges"):
    """→ [{bridge, ports: [name], own: 0|1, until?}]: `own` ones are kept by this node, one with `until` is on trial."""

    user: str


class BridgeMake(Request, tag="bridge.make"):
    """→ {upid}: it is there, and goes again unless confirmed in time. Raises InvalidInput, Conflict, Unavailable."""

    user: str
    bridge: str
    port: str
    confirm_s: int


class BridgeConfirm(Request, tag="bridge.confirm"):
    """→ null. Raises NotFound."""

    user: str
    bridge: str


class BridgeRemove(Request, tag="bridge.remove"):
    """→ null. Raises NotFound, and Conflict while machines are on it."""

    user: str
    bridge: str
