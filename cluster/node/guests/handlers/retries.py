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
        was_busy = operations.is_busy(request.vmid)  # not by this request's own work
        try:
            return await handler(request)
        except (Conflict, InvalidInput, NotFound):  # a guest that is being created has no disks yet
            if not was_busy or not await wait_briefly(lambda: operations.is_busy(request.vmid)):
                raise
        return await handler(request)

    return handle if kind in _REQUESTS else handler
