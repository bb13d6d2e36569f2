"""SDN objects as the API returns them, with Proxmox VE's keys and JSON types."""

from __future__ import annotations

import contextlib
from collections.abc import Iterable

from cluster.control.sdn_requests import IpamRow, ObjectRow, Value
from cluster.network.sdn.files import Kind, typed
from cluster.network.sdn.identifiers import network_in, port_in
from cluster.network.sdn.model import Allocation, Sdn
from cluster.network.sdn.values import InvalidValueError, Settings, address_of, ranges_of


def row_of(kind: Kind, name: str, settings: Settings) -> ObjectRow:
    return {**_identity(kind, name), **_values(settings)}


def pending_row(kind: Kind, name: str, running: Settings | None, config: Settings | None) -> ObjectRow:
    """The applied values. With changes, `state` is new, changed or deleted, and `pending` has the new values."""
    if running is None or config is None:
        settings = running or config or {}
        fixed = {key: value for key, value in settings.items() if key in ("type", "vnet")}
        if config is None:
            return row_of(kind, name, settings) | {"state": "deleted", "pending": {}}
        new = _values({key: value for key, value in settings.items() if key not in fixed})
        return row_of(kind, name, fixed) | {"state": "new", "pending": new}
    if running == config:
        return row_of(kind, name, running)
    changed = _values({key: value for key, value in config.items() if value != running.get(key)})
    deleted: dict[str, Value] = dict.fromkeys(running.keys() - config.keys(), "deleted")
    return row_of(kind, name, running) | {"state": "changed", "pending": changed | deleted}


def _identity(kind: Kind, name: str) -> dict[str, Value]:
    if kind == "subnets":
        row: dict[str, Value] = {"subnet": name, "id": name, "zone": name.partition("-")[0], "dhcp-range": []}
        if network := network_in(name):
            row |= {"cidr": str(network), "network": str(network.network_address), "mask": str(network.prefixlen)}
        return row
    if kind == "port-forwards":
        port = port_in(name)
        return {"id": name, "protocol": port[0], "port": port[1]} if port else {"id": name}
    return {"zone" if kind == "zones" else "vnet": name}


def _values(settings: Settings) -> dict[str, Value]:
    values: dict[str, Value] = typed(settings)
    if values.pop("dhcp-range", None):
        with contextlib.suppress(InvalidValueError):
            ranges = ranges_of(settings["dhcp-range"])
            values["dhcp-range"] = [{"start-address": str(first), "end-address": str(last)} for first, last in ranges]
    return values


def ipam_rows(sdn: Sdn, allocations: Iterable[Allocation]) -> list[IpamRow]:
    """By VNet and address."""
    rows, vnets = list[IpamRow](), {}
    for vnet in sdn.vnets.values():
        for subnet in vnet.subnets:
            vnets[vnet.zone.name, subnet.cidr] = vnet.name
            if subnet.gateway:
                rows.append(
                    IpamRow(zone=vnet.zone.name, vnet=vnet.name, subnet=subnet.cidr, ip=subnet.gateway, gateway=1)
                )
    for each in allocations:
        if name := vnets.get((each.zone, each.subnet)):
            rows.append(_allocation_row(name, each))
    return sorted(rows, key=lambda row: (row["vnet"], row["subnet"], int(address_of(row["ip"]))))


def _allocation_row(vnet: str, allocation: Allocation) -> IpamRow:
    row = IpamRow(zone=allocation.zone, vnet=vnet, subnet=allocation.subnet, ip=allocation.address)
    if allocation.mac:
        row["mac"] = allocation.mac
    if allocation.guest_id:
        row["vmid"] = allocation.guest_id
    if allocation.hostname:
        row["hostname"] = allocation.hostname
    if allocation.reserved:
        row["reserved"] = 1
    return row
