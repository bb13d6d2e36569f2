"""/nodes/{node}/network: a host's interfaces and their pending changes."""

from __future__ import annotations

from typing import Annotated, Literal

from msgspec import UNSET, Meta, UnsetType, field

from cluster import codec
from cluster.control import network_requests as requests
from cluster.control.network_requests import Preview
from datacenter import gateway
from datacenter.api.call import Call
from datacenter.api.endpoint import Endpoint, Handler, Row, WithChanges
from datacenter.api.guests.vms import TASK_TIMEOUT_S, OfNode
from datacenter.api.pass_through import asks
from datacenter.api.permission import NODE_AUDIT, SIGNED_IN, perm
from datacenter.api.types import Digest, Filter, Flag, InterfaceName, Text, Upid

PATH = "/nodes/{node}/network"
MODIFY = perm("/nodes/{node}", "Sys.Modify")

Value = Annotated[str, Meta(max_length=128, description="text of at most 128 characters")]
Items = Annotated[
    str, Meta(max_length=4096, description="a list, separated by spaces, commas or semicolons", extra={"list": True})
]
Mtu = Annotated[int, Meta(ge=1280, le=65520, description="a whole number from 1280 to 65520")]
VlanId = Annotated[int, Meta(ge=1, le=4094, description="a whole number from 1 to 4094")]
Timeout = Annotated[int, Meta(ge=0, le=600, description="a number of seconds from 0 to 600")]


class ListParameters(OfNode, kw_only=True):
    """`type` is an interface type, `any_local_bridge`, `any_bridge` (bridges and VNets) or `include_sdn`."""

    type: Filter | None = None


class OfInterface(OfNode, kw_only=True):
    iface: InterfaceName


class Deletion(OfInterface, kw_only=True):
    """With `take-over`, a port takes over the addresses of the bridge or bond. With `dry-run`, the pending changes and
    the deletion are checked as for an apply, and nothing is stored."""

    take_over: bool | None = field(default=None, name="take-over")
    dry_run: bool = field(default=False, name="dry-run")


class Creation(Deletion, kw_only=True):
    """Specific to Quire: `method` and `method6` select DHCP. `extra-cidrs` are secondary addresses. With `take-over`, a
    bridge or bond takes over the addresses, routes and DNS settings of its port. With `dry-run`, the pending changes
    and this one are checked as for an apply, and nothing is stored. For a routed setup, `routed-cidrs` are the
    addresses and subnets that are reached directly through the interface, `forwarding` enables IP forwarding, and
    `proxy-arp` makes the interface answer ARP requests for the addresses that the node routes."""

    type: Value
    autostart: bool | None = None
    comments: Text | None = None
    mtu: Mtu | None = None
    method: Value | None = None
    cidr: Value | None = None
    address: Value | None = None
    netmask: Value | None = None
    gateway: Value | None = None
    method6: Value | None = None
    cidr6: Value | None = None
    address6: Value | None = None
    netmask6: Annotated[int, Meta(ge=1, le=128, description="a whole number from 1 to 128")] | None = None
    gateway6: Value | None = None
    extra_cidrs: Items | None = field(default=None, name="extra-cidrs")
    routed_cidrs: Items | None = field(default=None, name="routed-cidrs")
    forwarding: bool | None = None
    proxy_arp: bool | None = field(default=None, name="proxy-arp")
    bridge_ports: Items | None = None
    bridge_vlan_aware: bool | None = None
    bridge_vids: Items | None = None
    slaves: Items | None = None
    bond_mode: Value | None = None
    bond_primary: Value | None = field(default=None, name="bond-primary")
    bond_xmit_hash_policy: Value | None = None
    vlan_id: VlanId | None = field(default=None, name="vlan-id")
    vlan_raw_device: Value | None = field(default=None, name="vlan-raw-device")


class Update(Creation, kw_only=True):
    """Takes the parameters of a new interface. Settings that are omitted keep their values, including DHCP. `delete`
    lists the settings to remove."""

    delete: Items | None = None


class RevertParameters(OfNode, kw_only=True):
    """With `digest`, the call fails if the pending changes differ from those that the digest identifies."""

    digest: Digest | None = None


class ApplyParameters(RevertParameters, kw_only=True):
    """The task tests the change and rolls it back if the test fails. With `timeout`, it also rolls the change back
    unless it is confirmed within that time. With `dry-run`, the changes are only checked."""

    timeout: Timeout = 0
    dry_run: bool = field(default=False, name="dry-run")


class Interface(Row):
    """A network interface, with its pending changes. An interface with several addresses has one row for each, starting
    with the primary one. `exists` marks a physical NIC. Specific to Quire: `advice` contains a warning if a cluster
    link on this interface would share a network with other heavy traffic, `nat` marks a bridge that is private to the
    node, and `usable` shows whether the caller may attach guests to a bridge or VNet."""

    iface: str
    type: str
    active: Flag
    exists: Flag | UnsetType = UNSET
    autostart: Flag | UnsetType = UNSET
    priority: int | UnsetType = UNSET
    families: list[Literal["inet", "inet6"]] | UnsetType = UNSET
    method: str | UnsetType = UNSET
    address: str | UnsetType = UNSET
    netmask: str | UnsetType = UNSET
    cidr: str | UnsetType = UNSET
    gateway: str | UnsetType = UNSET
    options: list[str] | UnsetType = UNSET
    method6: str | UnsetType = UNSET
    address6: str | UnsetType = UNSET
    netmask6: str | UnsetType = UNSET
    cidr6: str | UnsetType = UNSET
    gateway6: str | UnsetType = UNSET
    options6: list[str] | UnsetType = UNSET
    mtu: str | UnsetType = UNSET
    bridge_ports: str | UnsetType = UNSET
    bridge_stp: str | UnsetType = UNSET
    bridge_fd: str | UnsetType = UNSET
    bridge_vlan_aware: Flag | UnsetType = UNSET
    bridge_vids: str | UnsetType = UNSET
    slaves: str | UnsetType = UNSET
    bond_mode: str | UnsetType = UNSET
    bond_miimon: str | UnsetType = UNSET
    bond_primary: str | UnsetType = field(default=UNSET, name="bond-primary")
    bond_xmit_hash_policy: str | UnsetType = UNSET
    vlan_id: str | UnsetType = field(default=UNSET, name="vlan-id")
    vlan_raw_device: str | UnsetType = field(default=UNSET, name="vlan-raw-device")
    altnames: list[str] | UnsetType = UNSET
    comments: str | UnsetType = UNSET
    advice: str | UnsetType = UNSET
    nat: Flag | UnsetType = UNSET
    usable: Flag | UnsetType = UNSET


class InterfaceStatus(Interface, kw_only=True):
    """An interface with its current state. `state` is present if a change to it is pending. `speed` is in Mbit/s.
    `link-mtu` and `addresses` are the values in effect. `read-only` is the reason why Quire cannot change it."""

    carrier: Flag
    state: Literal["new", "changed", "deleted"] | UnsetType = UNSET
    mac: str | UnsetType = UNSET
    speed: int | UnsetType = UNSET
    link_mtu: int | UnsetType = field(default=UNSET, name="link-mtu")
    addresses: list[str] | UnsetType = UNSET
    extra_cidrs: str | UnsetType = field(default=UNSET, name="extra-cidrs")
    routed_cidrs: str | UnsetType = field(default=UNSET, name="routed-cidrs")
    forwarding: Flag | UnsetType = UNSET
    proxy_arp: Flag | UnsetType = field(default=UNSET, name="proxy-arp")
    wireless: Flag | UnsetType = UNSET
    read_only: str | UnsetType = field(default=UNSET, name="read-only")
    active_slave: str | UnsetType = field(default=UNSET, name="active-slave")
    corosync_links: list[int] | UnsetType = field(default=UNSET, name="corosync-links")
    guests: list[int] | UnsetType = UNSET


class Status(Row):
    """`manager` is the host's network manager. `changes` is a diff of the pending changes, or else of the change that
    the task `upid` is applying. `confirm` is set if it affects an existing address, and `problem` is the reason why an
    apply would be refused. If `until` is present, the change is rolled back at that time unless it is confirmed.
    `failure` is the reason why the last apply failed. `nics` lists the NICs of the node's guests."""

    manager: str
    interfaces: list[InterfaceStatus]
    nics: list[requests.GuestAttachment]
    changes: str
    digest: str
    confirm: Flag
    problem: str | UnsetType = UNSET
    upid: str | UnsetType = UNSET
    until: int | UnsetType = UNSET
    failure: str | UnsetType = UNSET


async def list_interfaces(call: Call, params: ListParameters) -> WithChanges:
    listing = await gateway.call(requests.InterfaceList(call.user, params.type or ""), timeout_s=TASK_TIMEOUT_S)
    return WithChanges(listing["rows"], listing["changes"])


async def status(call: Call, _params: OfNode) -> requests.NetworkState:
    return await gateway.call(requests.NetworkStatus(call.user, call.local_address), timeout_s=TASK_TIMEOUT_S)


def settings_of(params: Deletion) -> dict[str, str]:
    return {
        name: value if isinstance(value, str) else str(int(value))
        for name, value in codec.to_builtins(params).items()
        if value is not None and name not in ("node", "iface", "dry-run")
    }


def edit(action: Literal["create", "update", "delete"]) -> Handler:
    async def handler(call: Call, params: Deletion) -> Preview | None:
        settings = settings_of(params)
        request = requests.InterfaceEdit(call.user, action, params.iface, settings, params.dry_run, call.local_address)
        return await gateway.call(request, timeout_s=TASK_TIMEOUT_S)

    return handler


async def apply(call: Call, params: ApplyParameters) -> str | Preview:
    digest, address = params.digest or "", call.local_address
    if params.dry_run:
        return await gateway.call(requests.NetworkCheck(call.user, digest, address), timeout_s=TASK_TIMEOUT_S)
    request = requests.NetworkApply(call.user, params.timeout, digest, address)
    return (await gateway.call(request, timeout_s=TASK_TIMEOUT_S))["upid"]


def _on_node(
    method: Literal["GET", "POST", "PUT", "DELETE"],
    path: str,
    summary: str,
    handler: Handler,
    parameters: type[OfNode],
    returns: object = None,
) -> Endpoint:
    permission = NODE_AUDIT if method == "GET" else MODIFY
    return Endpoint(method, PATH + path, summary, handler, permission, parameters, returns, on_node=True)


ENDPOINTS = (
    Endpoint(
        "GET",
        PATH,
        "List the network interfaces of a node. If changes are pending, the response has their diff in `changes`.",
        list_interfaces,
        SIGNED_IN,
        ListParameters,
        list[Interface],
        on_node=True,
    ),
    _on_node(
        "POST", "", "Create a bridge, bond or VLAN as a pending change.", edit("create"), Creation, Preview | None
    ),
    _on_node("PUT", "", "Apply the pending network changes.", apply, ApplyParameters, Upid | Preview),
    _on_node(
        "DELETE",
        "",
        "Discard the pending network changes, and roll back a change that is pending confirmation.",
        asks(requests.NetworkRevert, TASK_TIMEOUT_S),
        RevertParameters,
    ),
    _on_node(
        "GET",
        "/{iface}",
        "Get a network interface.",
        asks(requests.InterfaceRead, TASK_TIMEOUT_S),
        OfInterface,
        Interface,
    ),
    _on_node("PUT", "/{iface}", "Update an interface as a pending change.", edit("update"), Update, Preview | None),
    _on_node(
        "DELETE", "/{iface}", "Delete an interface as a pending change.", edit("delete"), Deletion, Preview | None
    ),
    _on_node("GET", "-status", "Get the state of a node's interfaces and pending changes.", status, OfNode, Status),
    _on_node(
        "POST",
        "-confirm",
        "Confirm a network change that was applied with a timeout.",
        asks(requests.NetworkConfirm, TASK_TIMEOUT_S),
        OfNode,
    ),
)
