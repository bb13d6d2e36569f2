"""/cluster/sdn: zones, VNets, subnets and port forwards, and applying them."""

from __future__ import annotations

from typing import Any

import msgspec

from cluster.control import sdn_requests as requests
from cluster.control.sdn_requests import Kind, ObjectRow
from datacenter import gateway
from datacenter.api.call import Call
from datacenter.api.endpoint import Endpoint, Handler
from datacenter.api.guests.vms import TASK_TIMEOUT_S
from datacenter.api.network import sdn_access, sdn_addresses
from datacenter.api.network import sdn_parameters as parameters
from datacenter.api.pass_through import asks, listed
from datacenter.api.permission import SIGNED_IN, Permission, Within, perm
from datacenter.api.types import Upid

SDN = "/cluster/sdn"
ID_KEYS: dict[Kind, str] = {"zones": "zone", "vnets": "vnet", "subnets": "subnet", "port-forwards": "id"}
ADMINISTER = perm("/sdn", "SDN.Allocate")
VISIBLE = Within("Lists the objects on which the caller has SDN.Audit or SDN.Allocate.")
READ_VNET = Within("Requires SDN.Audit or SDN.Allocate on /sdn/zones/{zone}/{vnet}.")
CHANGE_VNET = Within("Requires SDN.Allocate on /sdn/zones/{zone}/{vnet}.")


def _view(given: parameters.Views) -> requests.View:
    return "pending" if given.pending else "running" if given.running else "config"


def _vnet(kind: Kind, given: Any) -> str:
    """The VNet that the object must belong to."""
    return "" if kind == "vnets" else getattr(given, "vnet", None) or ""


def _settings(kind: Kind, given: Any) -> dict[str, str]:
    """As they are written in the files."""
    skipped = (ID_KEYS[kind], "lock-token", "delete", "digest", "protocol", "port")
    values = {field.encode_name: getattr(given, field.name) for field in msgspec.structs.fields(given)}
    return {key: _text(value) for key, value in values.items() if value is not None and key not in skipped}


def _text(value: object) -> str:
    if isinstance(value, list):
        return "\n".join(value)
    return str(int(value) if isinstance(value, bool) else value)


def _list(kind: Kind) -> Handler:
    async def handler(call: Call, given: Any) -> list[ObjectRow]:
        rows = await gateway.call(requests.SdnList(call.user, kind, _view(given), _vnet(kind, given)))
        return [row for row in rows if getattr(given, "type", None) in (None, row["type"])]

    return handler


def _read(kind: Kind) -> Handler:
    async def handler(call: Call, given: Any) -> ObjectRow:
        name = getattr(given, ID_KEYS[kind])
        return await gateway.call(requests.SdnRead(call.user, kind, name, _view(given), _vnet(kind, given)))

    return handler


def _create(kind: Kind) -> Handler:
    async def handler(call: Call, given: Any) -> None:
        name = f"{given.protocol}-{given.port}" if kind == "port-forwards" else getattr(given, ID_KEYS[kind])
        request = requests.SdnCreate(call.user, kind, name, _settings(kind, given), given.lock_token)
        await gateway.call(request, TASK_TIMEOUT_S)

    return handler


def _update(kind: Kind) -> Handler:
    async def handler(call: Call, given: Any) -> None:
        name, settings, delete = getattr(given, ID_KEYS[kind]), _settings(kind, given), tuple(listed(given.delete))
        request = requests.SdnUpdate(call.user, kind, name, settings, delete, given.digest or "", given.lock_token)
        await gateway.call(request, TASK_TIMEOUT_S)

    return handler


def _delete(kind: Kind) -> Handler:
    async def handler(call: Call, given: Any) -> None:
        name, purge = getattr(given, ID_KEYS[kind]), kind == "vnets" and given.purge
        request = requests.SdnDelete(call.user, kind, name, _vnet(kind, given), given.lock_token, purge)
        await gateway.call(request, TASK_TIMEOUT_S)

    return handler


def _resource(
    kind: Kind, path: str, noun: str, row: Any, kinds: tuple[Any, ...], permissions: tuple[Permission, ...]
) -> tuple[Endpoint, ...]:
    """`kinds` has the parameters, and `permissions` the permissions, to list, create, read, update and delete."""
    one, pending = f"{path}/{{{ID_KEYS[kind]}}}", "The change is pending until the SDN config is applied."
    return (
        Endpoint("GET", path, f"List {noun}s.", _list(kind), permissions[0], kinds[0], list[row]),
        Endpoint("POST", path, f"Create a {noun}. {pending}", _create(kind), permissions[1], kinds[1]),
        Endpoint("GET", one, f"Get a {noun}.", _read(kind), permissions[2], kinds[2], row),
        Endpoint("PUT", one, f"Update a {noun}. {pending}", _update(kind), permissions[3], kinds[3]),
        Endpoint("DELETE", one, f"Delete a {noun}. {pending}", _delete(kind), permissions[3], kinds[4]),
    )


async def firewall_rules(call: Call, given: parameters.OfVnet) -> list[ObjectRow]:
    """Ansible's proxmox_vnet_info reads them for every VNet."""
    await gateway.call(requests.SdnRead(call.user, "vnets", given.vnet))
    return []


async def apply(call: Call, given: parameters.Releasing) -> str:
    request = requests.SdnApply(call.user, given.lock_token, given.release_lock)
    return (await gateway.call(request, TASK_TIMEOUT_S))["upid"]


ENDPOINTS: tuple[Endpoint, ...] = (
    *_resource(
        "zones",
        f"{SDN}/zones",
        "zone",
        parameters.SdnZone,
        (parameters.ListViews, parameters.NewZone, parameters.ZoneView, parameters.ZoneChange, parameters.ZoneRemoval),
        (
            VISIBLE,
            perm("/sdn/zones", "SDN.Allocate"),
            perm("/sdn/zones/{zone}", "SDN.Audit", "SDN.Allocate", any=True),
            perm("/sdn/zones/{zone}", "SDN.Allocate"),
        ),
    ),
    *_resource(
        "vnets",
        f"{SDN}/vnets",
        "VNet",
        parameters.SdnVnet,
        (parameters.ListViews, parameters.NewVnet, parameters.VnetView, parameters.VnetChange, parameters.VnetRemoval),
        (VISIBLE, Within("Requires SDN.Allocate on /sdn/zones/{zone}."), READ_VNET, CHANGE_VNET),
    ),
    *_resource(
        "subnets",
        f"{SDN}/vnets/{{vnet}}/subnets",
        "subnet",
        parameters.SdnSubnet,
        (
            parameters.VnetView,
            parameters.NewSubnet,
            parameters.SubnetView,
            parameters.SubnetChange,
            parameters.SubnetRemoval,
        ),
        (READ_VNET, CHANGE_VNET, READ_VNET, CHANGE_VNET),
    ),
    *_resource(
        "port-forwards",
        f"{SDN}/port-forwards",
        "port forward",
        parameters.SdnPortForward,
        (
            parameters.ForwardViews,
            parameters.NewForward,
            parameters.ForwardView,
            parameters.ForwardChange,
            parameters.ForwardRemoval,
        ),
        (VISIBLE, CHANGE_VNET, READ_VNET, CHANGE_VNET),
    ),
    Endpoint(
        "GET",
        f"{SDN}/subnets",
        "List the subnets of all VNets.",
        _list("subnets"),
        VISIBLE,
        parameters.Views,
        list[parameters.SdnSubnet],
    ),
    Endpoint(
        "PUT",
        SDN,
        "Apply the pending SDN config. The task waits for every online node, and fails if one reports an error.",
        apply,
        ADMINISTER,
        parameters.Releasing,
        Upid,
    ),
    Endpoint(
        "POST",
        f"{SDN}/rollback",
        "Discard the pending SDN changes.",
        asks(requests.SdnRollback, TASK_TIMEOUT_S),
        ADMINISTER,
        parameters.Releasing,
    ),
    Endpoint(
        "POST",
        f"{SDN}/lock",
        "Lock the SDN config, and return the token that changes need until the lock is released.",
        asks(requests.SdnLock, TASK_TIMEOUT_S),
        ADMINISTER,
        parameters.NewLock,
        str,
    ),
    Endpoint(
        "DELETE",
        f"{SDN}/lock",
        "Release the SDN lock.",
        asks(requests.SdnUnlock, TASK_TIMEOUT_S),
        ADMINISTER,
        parameters.Unlocking,
    ),
    Endpoint(
        "GET",
        f"{SDN}/status",
        "Get the applied version, the number of pending changes and the state of the lock.",
        asks(requests.SdnStatus),
        SIGNED_IN,
        returns=requests.SdnStatusRow,
    ),
    Endpoint(
        "GET",
        f"{SDN}/vnets/{{vnet}}/firewall/rules",
        "Return an empty list. Quire has firewalls for guests and nodes, but not for VNets.",
        firewall_rules,
        READ_VNET,
        parameters.OfVnet,
        list[parameters.SdnFirewallRule],
    ),
    *sdn_addresses.ENDPOINTS,
    *sdn_access.ENDPOINTS,
)
