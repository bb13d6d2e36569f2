"""Permission checks for requests about guests. Each raises Forbidden."""

from __future__ import annotations

from cluster.access.names import ROOT
from cluster.control import guest_requests as requests
from cluster.errors import Forbidden
from cluster.guests.privileges import ROOT_KEYS, privilege_for
from cluster.node.access.rights import Rights


def allocate(rights: Rights, user: str, guest_id: int | None) -> None:
    """On the ID, or on all guests if the next free ID is to be used."""
    rights.demand(user, f"/vms/{guest_id}" if guest_id is not None else "/vms", "VM.Allocate")


def create(rights: Rights, request: requests.CreateGuest) -> None:
    """The handler checks the settings, once they are normalized."""
    allocate(rights, request.user, request.vmid)


def clone(rights: Rights, request: requests.CloneGuest) -> None:
    rights.demand(request.user, f"/vms/{request.vmid}", "VM.Clone")
    allocate(rights, request.user, request.newid)
    _allocate_space(rights, request.user, request.storage)


def change(rights: Rights, request: requests.ChangeGuest) -> None:
    for key in {*request.set, *request.delete, *request.revert}:
        if key in ROOT_KEYS and request.user != ROOT:
            raise Forbidden(f"only root can set '{key}' config")
        rights.demand(request.user, f"/vms/{request.vmid}", privilege_for(key))


def suspend(rights: Rights, request: requests.SuspendGuest) -> None:
    rights.demand(request.user, f"/vms/{request.vmid}", "VM.PowerMgmt")
    if request.to_disk:
        rights.demand(request.user, f"/vms/{request.vmid}", "VM.Config.Disk")
    _allocate_space(rights, request.user, request.storage)


def move_disk(rights: Rights, request: requests.MoveDisk) -> None:
    for guest_id in (request.vmid, request.other):
        if guest_id is not None:
            rights.demand(request.user, f"/vms/{guest_id}", "VM.Config.Disk")
    _allocate_space(rights, request.user, request.storage)


def _allocate_space(rights: Rights, user: str, storage: str) -> None:
    if storage:
        rights.demand(user, f"/storage/{storage}", "Datastore.AllocateSpace")
