"""/version: the API version that this node implements."""

from __future__ import annotations

from typing import Any

from msgspec import UNSET, UnsetType

from cluster.control.status_requests import Version
from datacenter import gateway
from datacenter.api.call import Call
from datacenter.api.config.option_keys import OPTIONS
from datacenter.api.endpoint import Endpoint, NoParameters, Row
from datacenter.api.permission import SIGNED_IN


class VersionRow(Row):
    version: str
    release: str
    repoid: str


class ClusterVersion(VersionRow):
    """`console` is the datacenter option, if it is set."""

    console: str | UnsetType = UNSET


async def version(_call: Call, _params: NoParameters) -> dict[str, Any]:
    known = await gateway.call(Version())
    console = {"console": OPTIONS["console"].value_of(known["console"])} if "console" in known else {}
    return {"version": known["version"], "release": known["release"], "repoid": known["repoid"], **console}


ENDPOINTS = (Endpoint("GET", "/version", "Get the API version.", version, SIGNED_IN, returns=ClusterVersion),)
