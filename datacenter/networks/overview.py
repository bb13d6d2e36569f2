"""The Overview tab: a diagram for each node, and the warnings about shared interfaces."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from datacenter.machines import inventory
from datacenter.networks import diagram, sdn
from datacenter.networks.hosts import Host, grouped
from datacenter.sheets.fields import Values

NODES_EXPANDED = 4  # in a larger cluster, only the first diagram is expanded


async def context(request: Any, hosts: Sequence[Host]) -> dict[str, Any]:
    guests = await inventory.guests(request.quire_user.username)
    by_id, vnets = {each.vmid: each for each in guests}, await _vnets(request)
    warnings = [(host.node, text) for host in hosts for text in host.usage.get("warnings", ())]
    return {
        "diagrams": [
            diagram.draw(host, [each for each in vnets if each["node"] == host.node], by_id) for host in hosts
        ],
        "is_expanded": len(hosts) <= NODES_EXPANDED,
        "warnings": [
            {"nodes": [node for node, _text in group], "text": group[0][1]}
            for group in grouped(warnings, lambda each: each[1])
        ],
        "lacks_bridge": any(host.status for host in hosts) and not vnets and not any(map(_has_bridge, hosts)),
    }


def _has_bridge(host: Host) -> bool:
    return any(row["type"] == "bridge" and not row.get("nat") for row in host.interfaces.values())


async def _vnets(request: Any) -> list[Values]:
    """Each applied VNet on each of its nodes."""
    zones = {each["zone"]: each for each in await sdn.applied(request, "zones")}
    tags = {each["vnet"]: each.get("tag", "") for each in await sdn.applied(request, "vnets")}
    subnets: dict[str, list[str]] = {}
    for each in await sdn.applied(request, "subnets"):
        if "cidr" in each:
            subnets.setdefault(each.get("vnet", ""), []).append(each["cidr"])
    return [
        {
            **state,
            **{key: zones.get(state["zone"], {}).get(key, "") for key in ("type", "bridge")},
            "tag": tags.get(state["vnet"], ""),
            "subnets": subnets.get(state["vnet"], []),
        }
        for state in await sdn.states(request)
    ]
