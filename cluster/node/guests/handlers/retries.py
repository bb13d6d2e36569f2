"""Repeats a request that was refused while an operation held its guest, as Proxmox VE waits for a guest's lock."""

from __future__ import annotations

from typing import Any

from cluster.control import guest_requests as requests
from cluster.control.conversation import Handler
from cluster.control.migration_requests import MigrateGuest
from cluster.control.request import Request
from cluster.errors import Conflict, InvalidInput, NotFound
from cluster.node.guests.operations import Operations, wait_briefly

# Their handlers change nothing before they refuse.
_REQUESTS = (
    requests.ChangeGuest, requests.CloneGuest, requests.DeleteSnapshot, requests.DestroyGuest, requests.EndGuest,
    requests.ImportDisk, requests.MakeTemplate, requests.MoveDisk, requests.RenewCloudInit, requests.ResizeDisk,
    requests.ResumeGuest, requests.RollBack, requests.StartGuest, requests.SuspendGuest, requests.TakeSnapshot,
    MigrateGuest,
)  # fmt: skip


def with_retry(operations: Operations, kind: type[Request], handler: Handler) -> Handler:
    async def handle(request: Any) -> Any:
        identity = operations.identity(request.vmid)
        was_busy = identity is not None and operations.is_busy(request.vmid)  # not by this request's own work

        def is_same() -> bool:
            """A script may reuse the ID as soon as a deletion has removed the config."""
            return operations.identity(request.vmid) == identity

        try:
            return await handler(request)
        except (Conflict, InvalidInput, NotFound):  # a guest that is being created has no disks yet
            has_ended = was_busy and await wait_briefly(lambda: is_same() and operations.is_busy(request.vmid))
            if not has_ended or not is_same():
                raise
        return await handler(request)

    return handle if kind in _REQUESTS else handler
