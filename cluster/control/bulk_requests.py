"""The request that starts, shuts down, suspends or migrates guests on any nodes."""

from __future__ import annotations

from typing import Literal

import msgspec

from cluster.control.request import Request
from cluster.control.responses import TaskStarted


class GuestOperation(msgspec.Struct, frozen=True):
    """What happens to each guest. Nodes send it to each other."""

    action: Literal["start", "shutdown", "suspend", "migrate"]
    timeout_s: int | None = None
    force: bool | None = None  # None stops a running guest after the timeout, but skips a paused one
    to_disk: bool = False
    storage: str = ""
    target: str = ""
    online: bool = False
    local_disks: bool = True  # whether a running VM may take them along


class BulkAction(Request[TaskStarted], tag="guest.bulk"):
    """`vmids` of None selects all guests. Without `workers`, the datacenter's `max_workers` applies."""

    operation: GuestOperation
    vmids: list[int] | None = None
    workers: int | None = None
    user: str = "root@pam"
