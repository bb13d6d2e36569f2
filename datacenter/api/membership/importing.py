"""/cluster/config/join: what a joining node would import, and what it could conflict with. Not in Proxmox VE."""

from __future__ import annotations

from cluster.control.membership_requests import ContentInUse, ContentTaken, ImportItem, PlanImport
from datacenter import gateway
from datacenter.api.call import Call
from datacenter.api.endpoint import Endpoint, NoParameters
from datacenter.api.permission import ROOT


async def taken(call: Call, _params: NoParameters) -> ContentInUse:
    return await gateway.call(ContentTaken(call.user))


async def plan(call: Call, _params: NoParameters) -> list[ImportItem]:
    return await gateway.call(PlanImport(call.user))


ENDPOINTS = (
    Endpoint(
        "GET", "/cluster/config/join/taken",
        "List the files, storages and guest IDs that could conflict with those of a joining node.", taken, ROOT,
        returns=ContentInUse,
    ),
    Endpoint(
        "GET", "/cluster/config/join/import",
        "Preview the configuration that this node would import when joining, assuming no conflicts.", plan, ROOT,
        returns=list[ImportItem],
    ),
)  # fmt: skip
