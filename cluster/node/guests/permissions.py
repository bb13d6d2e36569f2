"""The checks that guard a request about a guest. `admission.py` then checks what the request would change."""

from __future__ import annotations

from typing import Protocol

from cluster.access.names import ROOT
from cluster.control import guest_requests as requests
from cluster.guests import privileges
from cluster.guests.unfinished import IDLE_LOCK
from cluster.node.access.rights import Rights


class Creation(Protocol):
    user: str
    vmid: int | None
    pool: str


def create(rights: Rights, request: Creation) -> None:
    if not (request.pool and rights.may(request.user, f"/pool/{request.pool}", "VM.Allocate")):
        rights.demand(request.user, "/vms" if request.vmid is None else f"/vms/{request.vmid}", "VM.Allocate")


def read_config(rights: Rights, request: requests.GuestConfig) -> None:
    others = ("VM.Snapshot", "VM.Snapshot.Rollback") if request.snapshot else ()
    rights.demand(request.user, f"/vms/{request.vmid}", "VM.Audit", *others, one_is_enough=True)


def change(rights: Rights, request: requests.ChangeGuest) -> None:
    rights.demand(request.user, f"/vms/{request.vmid}", *privileges.ALL, one_is_enough=True)


def start(rights: Rights, request: requests.StartGuest) -> None:
    rights.demand(request.user, f"/vms/{request.vmid}", "VM.PowerMgmt")
    if request.force_cpu:
        rights.demand_root(request.user)


def suspend(rights: Rights, request: requests.SuspendGuest) -> None:
    rights.demand(request.user, f"/vms/{request.vmid}", "VM.PowerMgmt")
    if request.to_disk:
        rights.demand(request.user, f"/vms/{request.vmid}", "VM.Config.Disk")


def move_disk(rights: Rights, request: requests.MoveDisk) -> None:
    for guest_id in (request.vmid, request.other):
        if guest_id is not None:
            rights.demand(request.user, f"/vms/{guest_id}", "VM.Config.Disk")


class SkipsLock(Protocol):
    @property
    def user(self) -> str: ...

    @property
    def skip_lock(self) -> bool: ...


def skipped_lock(request: SkipsLock) -> str:
    """The lock that the operation runs `despite`. Clients send `skiplock` for any user, so it is never refused."""
    return IDLE_LOCK if request.skip_lock and request.user == ROOT else ""
