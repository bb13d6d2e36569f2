"""Requests about this node's network interfaces."""

from __future__ import annotations

from typing import Literal, NotRequired, TypedDict

from cluster.control.access_requests import Flag
from cluster.control.request import Request
from cluster.control.responses import TaskStarted

InterfaceRow = dict[str, str | int | list[str | int]]


class InterfaceListing(TypedDict):
    rows: list[InterfaceRow]
    changes: str


class ChangedInterface(TypedDict):
    iface: str
    type: str
    state: Literal["new", "changed", "deleted"]


class Preview(TypedDict):
    """The effect of an apply. `changes` is a diff, and `digest` identifies it. `confirm` is set if existing addresses
    or routes are affected, so that applying with a `timeout` is advisable."""

    changes: str
    digest: str
    interfaces: list[ChangedInterface]
    confirm: Flag
    warnings: list[str]


class GuestAttachment(TypedDict):
    """A guest's NIC on a bridge or VNet. `tag` is 0 if the NIC is untagged."""

    vmid: int
    bridge: str
    tag: int


class NetworkState(TypedDict):
    manager: str
    interfaces: list[InterfaceRow]
    nics: list[GuestAttachment]
    changes: str
    digest: str
    confirm: Flag
    problem: NotRequired[str]
    upid: NotRequired[str]
    until: NotRequired[int]
    failure: NotRequired[str]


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
    """Discard the pending changes, and roll back a change that needs a confirmation."""

    user: str
    digest: str = ""


class BridgeRemove(Request[None], tag="bridge.remove"):
    user: str
    bridge: str


class InterfaceList(Request[InterfaceListing], tag="network.list"):
    """With the pending changes. `type` is one type, `any_local_bridge`, `any_bridge` or `include_sdn`."""

    user: str
    type: str = ""


class InterfaceRead(Request[InterfaceRow], tag="network.read"):
    user: str
    iface: str


class InterfaceEdit(Request[Preview | None], tag="network.edit"):
    """Add an edit to the pending changes. With `dry_run`, only check that the result could be applied.

    `settings` has the API's parameters as text. `local_address` is the address of this host that the caller uses.
    """

    user: str
    action: Literal["create", "update", "delete"]
    iface: str
    settings: dict[str, str] = {}
    dry_run: bool = False
    local_address: str = ""


class NetworkStatus(Request[NetworkState], tag="network.status"):
    user: str
    local_address: str = ""


class NetworkCheck(Request[Preview], tag="network.check"):
    """Check that the pending changes can be applied."""

    user: str
    digest: str = ""
    local_address: str = ""


class NetworkApply(Request[TaskStarted], tag="network.apply"):
    """Apply the pending changes. With `confirm_s`, the task rolls them back unless they are confirmed in time."""

    user: str
    confirm_s: int = 0
    digest: str = ""
    local_address: str = ""


class NetworkConfirm(Request[None], tag="network.confirm"):
    user: str
