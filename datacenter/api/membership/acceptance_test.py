"""/cluster/acceptance-test. Not in Proxmox VE."""

from __future__ import annotations

from typing import Annotated

from msgspec import Meta

from cluster.control.acceptance_requests import AcceptanceReport, ReadAcceptanceTest, StartAcceptanceTest
from datacenter import gateway
from datacenter.api.call import Call
from datacenter.api.endpoint import Endpoint, Parameters
from datacenter.api.pass_through import asks, listed
from datacenter.api.permission import AUDIT, both, perm

PATH = "/cluster/acceptance-test"
START_TIMEOUT_S = 60.0


class Selection(Parameters, kw_only=True):
    """Each tested storage also needs Datastore.AllocateSpace. `reset` needs Sys.Console on / and Sys.PowerMgmt."""

    nodes: Annotated[str, Meta(max_length=4096, description="node names, separated by commas")] = ""
    storages: Annotated[str, Meta(max_length=4096, description="storage names, separated by commas")] = ""
    reset: Annotated[str, Meta(max_length=63, description="an empty node that its watchdog is to reset")] = ""


async def start(call: Call, params: Selection) -> str:
    request = StartAcceptanceTest(listed(params.nodes), listed(params.storages), params.reset, call.user)
    return (await gateway.call(request, START_TIMEOUT_S))["upid"]


ENDPOINTS = (
    Endpoint(
        "GET",
        PATH,
        "Get the progress, the results and the report of the last acceptance test.",
        asks(ReadAcceptanceTest),
        AUDIT,
        returns=AcceptanceReport | None,
    ),
    Endpoint(
        "POST",
        PATH,
        "Test KVM, storages, bridges, live migration and backups with temporary VMs, in a background task.",
        start,
        both(perm("/", "Sys.Audit", "Sys.Modify"), perm("/vms", "VM.Allocate")),
        Selection,
        str,
    ),
)
