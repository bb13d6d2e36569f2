"""/version: the API version that this node implements."""

from __future__ import annotations

import contextlib
from typing import Any

from msgspec import UNSET, UnsetType

from cluster.control.status_requests import Version
from cluster.errors import QuireError
from datacenter import gateway
from datacenter.api.call import Call
from datacenter.api.config import options
from datacenter.api.endpoint import Endpoint, NoParameters, Row
from datacenter.api.permission import SIGNED_IN


class VersionRow(Row):
    version: str
    release: str
    repoid: str


class ClusterVersion(VersionRow):
    """`console` is the datacenter option, if it is set."""

    console: str | UnsetType = UNSET


async def version(_call: Call, _asked: NoParameters) -> dict[str, Any]:
    known = await gateway.call(Version())
    return {"version": known["version"], "release": known["release"], "repoid": known["repoid"]}


async def with_console(call: Call, params: NoParameters) -> dict[str, Any]:
    row = await version(call, params)
    with contextlib.suppress(QuireError):  # this call also serves as a health check, so it must not need the store
        row |= await options.default_console(call)
    return row


ENDPOINTS = (Endpoint("GET", "/version", "Get the API version.", with_console, SIGNED_IN, returns=ClusterVersion),)
