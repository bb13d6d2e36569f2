"""Guests as rows of /cluster/resources and as members of a pool."""

from __future__ import annotations

from typing import Any, cast

from cluster.control.guest_requests import Guests
from datacenter import gateway
from datacenter.api.call import Call

ONLY_ON_NODE = ("balloon_min", "shares", "serial")


async def guest_rows(call: Call) -> list[dict[str, Any]]:
    """The guests that the caller may see. A paused one has the status `paused`."""
    rows = cast(list[dict[str, Any]], await gateway.call(Guests(call.user)))
    for row in rows:
        row["id"] = f"{row['type']}/{row['vmid']}"
        if "qmpstatus" in row:
            row["status"], row["maxcpu"] = row.pop("qmpstatus"), row.pop("cpus")
            for key in ONLY_ON_NODE:
                row.pop(key, None)
    return rows
