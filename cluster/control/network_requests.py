"""Requests about this node's bridges."""

from __future__ import annotations

from typing import NotRequired, TypedDict

from cluster.control.access_requests import Flag
from cluster.control.request import Request
from cluster.control.responses import TaskStarted


class BridgeRow(TypedDict):
    """A network bridge. `own` marks a bridge managed by Quire. If `until` is present, the bridge is pending
    confirmation until that time. `nat` marks a bridge that is private to its node."""

    bridge: str
    ports: list[str]
    own: Flag
    nat: NotRequired[Flag]
    until: NotRequired[int]


class BridgeList(Request[list[BridgeRow]], tag="bridges"):
    user: str


class BridgeMake(Request[TaskStarted], tag="bridge.make"):
    """Creates the bridge at once. The task reverts it unless it is confirmed within `confirm_s`."""

    user: str
    bridge: str
    port: str
    confirm_s: int


class BridgeConfirm(Request[None], tag="bridge.confirm"):
    user: str
    bridge: str


class NetworkRevert(Request[None], tag="network.revert"):
    """Reverts the change that is pending confirmation, if there is one."""

    user: str


class BridgeRemove(Request[None], tag="bridge.remove"):
    user: str
    bridge: str
