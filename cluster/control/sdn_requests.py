"""Requests about the cluster's zones, VNets, subnets, port forwards and IPAM."""

from __future__ import annotations

from typing import Literal, NotRequired, TypedDict

from cluster.control.access_requests import Flag
from cluster.control.request import Request
from cluster.control.responses import TaskStarted

Kind = Literal["zones", "vnets", "subnets", "port-forwards"]
View = Literal["config", "running", "pending"]
# An object with Proxmox VE's keys and JSON types. It includes the keys that Quire only preserves.
Value = str | int | list[dict[str, str]]
ObjectRow = dict[str, Value | dict[str, Value]]


class IpamRow(TypedDict):
    """An address in IPAM: a gateway, a guest's address, or a reservation."""

    zone: str
    vnet: str
    subnet: str
    ip: str
    mac: NotRequired[str]
    vmid: NotRequired[int]
    hostname: NotRequired[str]
    gateway: NotRequired[Flag]
    reserved: NotRequired[Flag]


class SdnProblemRow(TypedDict):
    """A setting that is invalid or unsupported. With a warning, the rest of the object is applied."""

    kind: str
    id: str
    key: str
    severity: Literal["error", "warning"]
    message: str


class SdnStatusRow(TypedDict):
    """`version` counts the applies. `pending` is the number of objects with changes that are not applied."""

    version: int
    pending: int
    locked: Flag
    problems: NotRequired[list[SdnProblemRow]]


class BridgeAccessRow(TypedDict):
    """With `restrict`, host bridges need SDN.Use. `affected` lists the users, groups (`@name`) and API tokens that may
    configure NICs but lack SDN.Use on /sdn/zones/localnetwork."""

    restrict: Flag
    affected: list[str]


class SdnList(Request[list[ObjectRow]], tag="sdn.list"):
    """`vnet` selects the subnets or port forwards of one VNet."""

    user: str
    kind: Kind
    view: View = "config"
    vnet: str = ""


class SdnRead(Request[ObjectRow], tag="sdn.read"):
    user: str
    kind: Kind
    name: str
    view: View = "config"
    vnet: str = ""


class SdnCreate(Request[None], tag="sdn.create"):
    """The name of a subnet is its CIDR. The values of a repeated key are joined by newlines."""

    user: str
    kind: Kind
    name: str
    settings: dict[str, str]
    lock_token: str = ""


class SdnUpdate(Request[None], tag="sdn.update"):
    user: str
    kind: Kind
    name: str
    settings: dict[str, str]
    delete: tuple[str, ...] = ()
    digest: str = ""
    lock_token: str = ""


class SdnDelete(Request[None], tag="sdn.delete"):
    user: str
    kind: Kind
    name: str
    vnet: str = ""
    lock_token: str = ""
    purge: bool = False  # only for a VNet


class SdnApply(Request[TaskStarted], tag="sdn.apply"):
    user: str
    lock_token: str = ""
    release_lock: bool = True


class SdnRollback(Request[None], tag="sdn.rollback"):
    """Discards the pending changes."""

    user: str
    lock_token: str = ""
    release_lock: bool = True


class SdnLock(Request[str], tag="sdn.lock"):
    """Returns the lock token."""

    user: str
    allow_pending: bool = False


class SdnUnlock(Request[None], tag="sdn.unlock"):
    user: str
    lock_token: str = ""
    force: bool = False


class SdnStatus(Request[SdnStatusRow], tag="sdn.status"):
    user: str


class IpamList(Request[list[IpamRow]], tag="ipam.list"):
    user: str


class IpamChange(Request[None], tag="ipam.change"):
    """`update` gives the MAC address another IP address."""

    user: str
    action: Literal["create", "update", "delete"]
    zone: str
    vnet: str
    ip: str
    mac: str = ""
    vmid: int = 0


class BridgeAccessRead(Request[BridgeAccessRow], tag="sdn.bridge-access"):
    user: str


class BridgeAccessSet(Request[None], tag="sdn.bridge-access.set"):
    """With `keep_access`, restricting first grants PVESDNUser on the host bridges to everyone affected."""

    user: str
    restrict: bool
    keep_access: bool = True
