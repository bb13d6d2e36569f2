"""Chooses the HTTP status of a failed call. Some clients take a status that Proxmox VE never sends for success."""

from __future__ import annotations

from cluster.control.store_requests import StoreRead
from cluster.errors import QuireError
from cluster.formats.key_values import before_comment, read_key_values
from cluster.formats.sections import is_true
from datacenter import gateway
from datacenter.api import envelope
from datacenter.api.call import Call
from datacenter.api.config import options
from datacenter.api.endpoint import Endpoint
from datacenter.api.permission import PUBLIC

OPTION, READ_S = "detailed-status-codes", 2.0


async def status_for(call: Call, endpoint: Endpoint, error: QuireError) -> int:
    """A read keeps its 503, which tells clients to repeat it."""
    status = envelope.status_of(error)
    is_detailed = status in (404, 409) or (status in (503, 504) and endpoint.method != "GET")
    if not is_detailed or endpoint.path.startswith("/quire/") or endpoint.permission == PUBLIC:
        return status
    if await wants_detailed(call.user):
        return status
    if endpoint.path.startswith("/cluster/notifications/") and status in (404, 409):
        return 404 if status == 404 else 400  # here, Proxmox VE does send these for a missing object and an old digest
    return 400 if status == 404 and error.fields else 500


async def wants_detailed(user: str) -> bool:
    try:
        stored = (await gateway.call(StoreRead(options.FILE, user=user), READ_S))["data"]
    except QuireError:  # the file is optional, and the first error is the one to report
        return False
    return is_true(before_comment(read_key_values(stored).values.get(OPTION, "0")))
