"""/nodes/{node}/qemu/{vmid}/rrddata: a guest's usage history."""

from __future__ import annotations

from typing import Any, Literal

import msgspec
from msgspec import UNSET, UnsetType

from cluster.control.guest_requests import GuestUsage
from datacenter import gateway
from datacenter.api.call import Call
from datacenter.api.endpoint import Endpoint, Row
from datacenter.api.guests.vms import AUDIT, GUEST, OfGuest
from datacenter.api.monitoring.history import with_integers

FIGURES = ("cpu", "maxcpu", "mem", "maxmem", "memhost", "netin", "netout", "diskread", "diskwrite")


class UsageParameters(OfGuest, kw_only=True):
    timeframe: Literal["recent", "hour", "day", "week", "month", "year", "decade"]
    cf: Literal["AVERAGE", "MAX"] = "AVERAGE"


MachinePoint: Any = msgspec.defstruct(
    "MachinePoint", [("time", int), *((name, float | UnsetType, UNSET) for name in FIGURES)],
    bases=(Row,), kw_only=True, forbid_unknown_fields=True,
)  # fmt: skip


async def rrddata(call: Call, params: UsageParameters) -> list[dict[str, float]]:
    points = await gateway.call(GuestUsage(params.vmid, params.timeframe, params.cf == "MAX", user=call.user))
    return list(map(with_integers, points))


ENDPOINTS = (
    Endpoint("GET", f"{GUEST}/rrddata", "Get the resource usage history of a VM.", rrddata, AUDIT, UsageParameters,
             list[MachinePoint], on_node=True),
)  # fmt: skip
