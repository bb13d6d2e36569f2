"""Reads the current state of this host's interfaces."""

from __future__ import annotations

import asyncio
from collections.abc import Mapping
from typing import Any

from cluster.netconfig import iproute, kernel
from cluster.network.host.model import Link
from cluster.node.guest_networks.vlan_plan import guest_ports
from cluster.node.host.files import text_of
from cluster.node.host.interfaces import SYSFS_NET, list_interfaces

Row = Mapping[str, Any]


async def read_links() -> dict[str, Link]:
    return await asyncio.to_thread(_described, await iproute.links())


def _described(links: Mapping[str, kernel.Link]) -> dict[str, Link]:
    rows: dict[str, list[Row]] = {}
    for row in list_interfaces():
        rows.setdefault(row["iface"], []).append(row)
    return {name: _link(links, name, rows.get(name, [{}])) for name in links}


def _link(links: Mapping[str, kernel.Link], name: str, rows: list[Row]) -> Link:
    link, details, row = links[name], kernel.details(links[name]), rows[0]
    if kernel.is_guest_interface(link):
        return Link(active="UP" in link["flags"])
    speed = text_of(SYSFS_NET / name / "speed").strip() if kernel.kind(link) in ("", "bond") else ""
    ports = guest_ports(links, name) if kernel.kind(link) == "bridge" else ()
    return Link(
        active=bool(row.get("active", "UP" in link["flags"])),
        carrier="LOWER_UP" in link["flags"],
        physical=bool(row.get("exists")),
        kind=row["type"] if row.get("type") in ("wlan", "tunnel") else "",
        speed_mbit=int(speed) if speed.isdecimal() else 0,
        mtu=link["mtu"],
        addresses=tuple(each[key] for key in ("cidr", "cidr6") for each in rows if key in each),
        gateway=row.get("gateway", ""),
        gateway6=row.get("gateway6", ""),
        guest_ports=tuple(each for each in ports if kernel.is_guest_interface(links[each])),
        active_member=details.get("active_slave", ""),
        miimon_ms=details.get("miimon", 0),
        alternative_names=tuple(link.get("altnames", ())),
        stp=bool(details.get("stp_state")),
        nat=bool(row.get("nat")),
        advice=row.get("advice", ""),
    )
