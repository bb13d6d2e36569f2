"""/cluster/sdn: IPAM, and the addresses of a VNet."""

from __future__ import annotations

from typing import Literal

from cluster.control.sdn_requests import IpamChange, IpamList, IpamRow
from cluster.errors import NotFound
from cluster.message import Message
from datacenter import gateway
from datacenter.api.call import Call
from datacenter.api.empty_lists import CommonFilters
from datacenter.api.endpoint import Endpoint, Handler, OpenRow, Parameters
from datacenter.api.guests.vms import TASK_TIMEOUT_S
from datacenter.api.network.sdn_parameters import Setting, StoredName
from datacenter.api.permission import SIGNED_IN, Within
from datacenter.api.types import GuestId

IPAMS, IPS = "/cluster/sdn/ipams", "/cluster/sdn/vnets/{vnet}/ips"
BUILT_IN = "pve"
CHANGE = Within("Requires SDN.Allocate on /sdn/zones/{zone}/{vnet}.")


class SdnIpam(OpenRow):
    ipam: str
    type: str


class OfIpam(Parameters, kw_only=True):
    ipam: StoredName


class IpEntry(Parameters, kw_only=True):
    vnet: StoredName
    zone: StoredName
    ip: Setting
    mac: Setting = ""


class IpChange(IpEntry, kw_only=True):
    vmid: GuestId | None = None


async def list_ipams(_call: Call, given: CommonFilters) -> list[SdnIpam]:
    return [SdnIpam(ipam=BUILT_IN, type=BUILT_IN)] if given.type in (None, BUILT_IN) else []


async def read_ipam(_call: Call, given: OfIpam) -> SdnIpam:
    if given.ipam != BUILT_IN:
        raise NotFound(Message("IPAM {name} does not exist. Quire has only the built-in one, pve.", name=given.ipam))
    return SdnIpam(ipam=BUILT_IN, type=BUILT_IN)


async def list_addresses(call: Call, given: OfIpam) -> list[IpamRow]:
    await read_ipam(call, given)
    return await gateway.call(IpamList(call.user))


def _change(action: Literal["create", "update", "delete"]) -> Handler:
    async def handler(call: Call, given: IpEntry) -> None:
        guest_id = given.vmid if isinstance(given, IpChange) else None
        request = IpamChange(call.user, action, given.zone, given.vnet, given.ip, given.mac, guest_id or 0)
        await gateway.call(request, TASK_TIMEOUT_S)

    return handler


ENDPOINTS = (
    Endpoint("GET", IPAMS, "List the IPAMs. Quire has one, pve.", list_ipams, SIGNED_IN, CommonFilters, list[SdnIpam]),
    Endpoint("GET", f"{IPAMS}/{{ipam}}", "Get an IPAM.", read_ipam, SIGNED_IN, OfIpam, SdnIpam),
    Endpoint(
        "GET",
        f"{IPAMS}/{{ipam}}/status",
        "List the gateways, guest addresses and reservations.",
        list_addresses,
        Within("Lists the addresses in the VNets on which the caller has SDN.Audit or SDN.Allocate."),
        OfIpam,
        list[IpamRow],
    ),
    Endpoint("POST", IPS, "Reserve an address, optionally for a MAC address.", _change("create"), CHANGE, IpEntry),
    Endpoint("PUT", IPS, "Give a MAC address another IP address.", _change("update"), CHANGE, IpChange),
    Endpoint("DELETE", IPS, "Delete a reservation.", _change("delete"), CHANGE, IpEntry),
)
