"""The dialog that creates a VLAN, NAT or VXLAN network in one step: its zone if needed, its VNet and its subnet."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import AsyncExitStack
from dataclasses import replace
from ipaddress import IPv4Network, IPv6Network, ip_network
from itertools import count
from typing import Any

from django.utils.translation import gettext
from django.utils.translation import gettext_noop as _

from cluster.errors import InvalidInput
from datacenter.api.internal_call import ask
from datacenter.api.network.sdn import SDN
from datacenter.networks import labels, sdn, subnets, zones
from datacenter.sheets.actions import Action, ApiCall, Button
from datacenter.sheets.fields import ADVANCED, INLINE, Field, Values
from datacenter.sheets.privileges import Privileges

FIRST_VNI = 10_000
DHCP_ADDRESSES_MAX = 65_536
_VLAN, _NAT, _VXLAN = (("type", each) for each in ("vlan", "simple", "vxlan"))
_TYPES = (
    ("vlan", _("VLAN: a tagged network on your switch")),
    ("simple", _("NAT: a private network behind each node")),
    ("vxlan", _("VXLAN: an overlay network across the nodes")),
)
_FIELDS = (
    Field("vnet", _("Name"), hint=zones.NAME_HINT, required=True),
    Field("type", _("Type"), "choice", choices=_TYPES),
    Field("bridge", _("Bridge"), "choice", when=_VLAN, layout=INLINE),
    Field(
        "tag",
        _("VLAN ID"),
        "number",
        _("Allow it on every node's switch port."),
        required=True,
        when=_VLAN,
        layout=INLINE,
    ),
    Field(
        "subnet",
        _("Subnet"),
        hint=_("Its first address becomes the gateway. Leave empty for routed addresses."),
        when=_NAT,
    ),
    Field("dhcp", _("Assign addresses by DHCP"), "check", value=True, when=_NAT),
    Field("vni", "VNI", "number", _("VXLAN traffic between the nodes is not encrypted."), required=True, when=_VXLAN),
    Field("alias", _("Description")),
    Field("apply", _("Apply now"), "check"),
    Field("zone", _("Zone"), "choice", _("Automatic uses a matching zone, or creates one."), layout=ADVANCED),
)


async def _prepare(request: Any, action: Action, _keys: Values) -> Action:
    may_apply = sdn.may_apply(await Privileges.of(request), {})
    action = replace(action, fields=tuple(each for each in action.fields if may_apply or each.name != "apply"))
    if request.method != "GET":
        return action
    bridges, has_pending = await zones.bridges(request), (await ask(request, "GET", f"{SDN}/status"))["pending"]
    tags = {each.get("tag") for each in await sdn.configured(request, "vnets")}
    taken = [ip_network(each["cidr"]) for each in await sdn.configured(request, "subnets") if "cidr" in each]
    candidates = (ip_network(f"10.{number}.0.0/24") for number in range(100, 256))
    changes: dict[str, dict[str, Any]] = {
        "type": {"value": "vlan" if bridges else "simple"},
        "subnet": {"value": next((str(each) for each in candidates if not any(map(each.overlaps, taken))), "")},
        "vni": {"value": next(each for each in count(FIRST_VNI) if each not in tags)},
        "apply": {"hint": _("This also applies the other pending changes.")} if has_pending else {"value": True},
    }
    existing = [
        (each["zone"], f"{each['zone']} ({labels.ZONE_TYPES[each['type']]})")
        for each in await sdn.configured(request, "zones")
        if each["type"] in labels.ZONE_TYPES
    ]
    action = replace(action, fields=tuple(replace(each, **changes.get(each.name, {})) for each in action.fields))
    return sdn.with_choices(action, bridge=bridges, zone=[("", _("Automatic")), *existing])


async def _create(request: Any, values: dict[str, Any]) -> None:
    """If a step is refused, the earlier ones are undone."""
    subnet = _subnet(values) if values["type"] == "simple" and values["subnet"] else None
    async with AsyncExitStack() as undo:
        vnet = {"vnet": values["vnet"], "zone": await _zone(request, values, undo), "alias": values["alias"]}
        try:
            tag = values.get("tag") or values.get("vni", "")
            await ask(request, "POST", f"{SDN}/vnets", sdn.without_empty({**vnet, "tag": tag}))
        except InvalidInput as error:
            renamed = {"tag": "vni"} if "vni" in values else {}
            fields = {renamed.get(key, key): reason for key, reason in error.fields.items()}
            raise InvalidInput(error.message, fields=fields) from None
        undo.push_async_callback(ask, request, "DELETE", f"{SDN}/vnets/{{vnet}}", {"vnet": values["vnet"]})
        if subnet:
            await ask(request, "POST", f"{SDN}/vnets/{{vnet}}/subnets", {"vnet": values["vnet"], **subnet})
        undo.pop_all()
    if values.get("apply") == "1":
        await ask(request, "PUT", SDN)


async def _zone(request: Any, values: Values, undo: AsyncExitStack) -> str:
    type_, existing = values["type"], await sdn.configured(request, "zones")
    wanted = {
        "type": type_,
        "bridge": values.get("bridge", ""),
        "dhcp": zones.DHCP_SERVER if type_ == "simple" else "",
    }
    if name := values["zone"]:
        return _chosen(next((each for each in existing if each["zone"] == name), {}), wanted, values)
    if type_ == "vlan" and not wanted["bridge"]:
        raise InvalidInput("no bridge", fields={"bridge": gettext("Create a bridge under Host interfaces first.")})
    for zone in existing:
        if all(zone.get(key, "") == value for key, value in {**wanted, "nodes": "", "peers": ""}.items()):
            return str(zone["zone"])
    name = _free_name(labels.ZONE_TYPES[type_].lower(), existing)
    await ask(request, "POST", f"{SDN}/zones", sdn.without_empty({"zone": name, **wanted}))
    undo.push_async_callback(ask, request, "DELETE", f"{SDN}/zones/{{zone}}", {"zone": name})
    return name


def _chosen(zone: Values, wanted: Values, values: Values) -> str:
    keys = ("type", "bridge", "dhcp") if values.get("dhcp") == "1" else ("type", "bridge")
    if any(zone.get(key, "") != wanted[key] for key in keys if wanted[key]):
        reason = gettext("The zone's type, bridge or DHCP setting does not match this network.")
        raise InvalidInput("wrong zone", fields={"zone": reason})
    return str(zone["zone"])


def _free_name(prefix: str, existing: Sequence[Values]) -> str:
    names = (f"{prefix}{number if number > 1 else ''}" for number in count(1))
    return next(name for name in names if all(zone["zone"] != name for zone in existing))


def _subnet(values: Values) -> dict[str, Any]:
    try:
        network: IPv4Network | IPv6Network = ip_network(values["subnet"])
        gateway, last = network[1], network[min(network.num_addresses, DHCP_ADDRESSES_MAX) - 2]
        # The lower part stays free for static addresses.
        first = network[100 if network.num_addresses >= 256 else 2]
    except (ValueError, IndexError):
        reason = gettext("Enter a network in CIDR notation, such as 10.0.0.0/24.")
        raise InvalidInput("no subnet", fields={"subnet": reason}) from None
    ranges = {"dhcp-range": [subnets.dhcp_range(first, last)]} if values["dhcp"] == "1" else {}
    return {"subnet": str(network), "gateway": str(gateway), "snat": "1", **ranges}


CREATE = sdn.action(
    "create",
    _("Create network"),
    ApiCall("POST", "/vnets", convert=dict),  # `_create` needs the empty values too
    _FIELDS,
    title=_("Create guest network"),
    button=Button("plus"),
    prepare=_prepare,
    run=_create,
)
