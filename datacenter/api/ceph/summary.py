"""/cluster/ceph/summary: everything that the Ceph page shows, from the node's cache."""

from __future__ import annotations

from cluster.ceph.summary_types import Summary
from cluster.control.ceph_status_requests import CephSummary
from datacenter import gateway
from datacenter.api.call import Call
from datacenter.api.endpoint import Endpoint, Parameters
from datacenter.api.permission import perm
from datacenter.api.types import StorageId

FIRST_READING_S = 15.0


class SummaryParameters(Parameters, kw_only=True):
    storage: StorageId | None = None


async def _summary(call: Call, parameters: SummaryParameters) -> Summary:
    return await gateway.call(CephSummary(call.user, parameters.storage or ""), FIRST_READING_S)


ENDPOINTS: tuple[Endpoint, ...] = (
    Endpoint(
        "GET",
        "/cluster/ceph/summary",
        "Get Ceph's health, daemons, capacity and activity. `storage` selects an external cluster.",
        _summary,
        perm("/", "Sys.Audit", "Datastore.Audit", any=True),
        SummaryParameters,
        Summary,
    ),
)
