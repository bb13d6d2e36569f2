"""/version: the API version that this node implements."""

from __future__ import annotations

from typing import Any

from cluster.control.status_requests import Version
from datacenter import gateway
from datacenter.api.call import Call
from datacenter.api.endpoint import Endpoint, NoParameters, Row
from datacenter.api.permission import SIGNED_IN


class VersionRow(Row):
    version: str
    release: str
    repoid: str


async def version(_call: Call, _asked: NoParameters) -> dict[str, Any]:
    known = await gateway.call(Version())
    return {"version": known["version"], "release": known["release"], "repoid": known["repoid"]}


ENDPOINTS = (Endpoint("GET", "/version", "Get the API version.", version, SIGNED_IN, returns=VersionRow),)
