"""/cluster/config/join: what a node brings along when it joins, and what a cluster has already. Additions of ours."""

from __future__ import annotations

from typing import Any

from cluster.control.membership_requests import ContentTaken, PlanImport
from datacenter import gateway
from datacenter.api.call import Call
from datacenter.api.endpoint import Endpoint, NoParameters, Row
from datacenter.api.permission import ROOT


class Taken(Row):
    """The SHA-1 digests of files (by path) and storages (by section header), and the guest IDs in use."""

    files: dict[str, str]
    storages: dict[str, str]
    guests: list[int]


class Imported(Row):
    """An item to import. `becomes` is the outcome: kept, renamed, re-numbered or dropped."""

    path: str
    what: str
    becomes: str
    sentence: str


async def taken(call: Call, _asked: NoParameters) -> dict[str, Any]:
    return await gateway.call(ContentTaken(call.user))


async def plan(call: Call, _asked: NoParameters) -> list[dict[str, Any]]:
    return await gateway.call(PlanImport(call.user))


ENDPOINTS = (
    Endpoint(
        "GET", "/cluster/config/join/taken",
        "List the files, storages and guest IDs that could conflict with those of a joining node.", taken, ROOT,
        returns=Taken,
    ),
    Endpoint(
        "GET", "/cluster/config/join/import",
        "Preview the configuration that this node would import when joining, assuming no conflicts.", plan, ROOT,
        returns=list[Imported],
    ),
)  # fmt: skip
