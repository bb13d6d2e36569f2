"""Guests as rows of /cluster/resources and as members of a pool."""

from __future__ import annotations

from typing import Any

from cluster.control.guest_requests import Guests
from datacenter import gateway
from datacenter.api.call import Call

ONLY_ON_NODE = ("qmpstatus", "cpus", "balloon_min", "shares", "serial")


async def guest_rows(call: Call) -> list[dict[str, Any]]:
    """The guests that the caller may see. A paused one has the status `paused`."""
    rows = []
    for guest in await gateway.call(Guests(call.user)):
        row = {key: value for key, value in guest.items() if key not in ONLY_ON_NODE}
        row |= {"id": f"{row['type']}/{row['vmid']}", "status": guest.get("qmpstatus", row["status"])}
        rows.append(row | ({"maxcpu": guest["cpus"]} if "cpus" in guest else {}))
    return rows
