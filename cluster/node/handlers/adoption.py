"""Requests about guests that were made in libvirt or LXC, and what an adopted one refuses."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from cluster.control import guest_requests as ask
from cluster.control.conversation import Handler
from cluster.control.request import Request
from cluster.guests.adoption import CHANGEABLE, check_native
from cluster.node.containers.adoption import PREFIX
from cluster.node.guests.files import GuestFiles
from cluster.node.handlers.containers import by_kind

if TYPE_CHECKING:
    from cluster.node.parts import Parts


def handlers(node: Parts) -> dict[type[Request], Handler]:
    adoption, containers = node.guests.adoption, node.guests.containers.adoption

    async def foreign(_request: ask.ForeignGuests) -> Any:
        return await adoption.rows() + await containers.rows()

    async def adopt(request: ask.AdoptGuest) -> Any:
        adopting = containers if request.uuid.startswith(PREFIX) else adoption
        return {"vmid": await adopting.adopt(request.uuid, request.vmid, request.user)}

    async def give_back(request: ask.GiveGuestBack) -> Any:
        return {"upid": adoption.give_back(request.vmid, request.user)}

    async def convert(request: ask.ConvertGuest) -> Any:
        return {"upid": adoption.convert(request.vmid, node.storages.one(request.storage).name, request.user)}

    return by_kind(
        node,
        {ask.ForeignGuests: foreign, ask.AdoptGuest: adopt, ask.GiveGuestBack: give_back, ask.ConvertGuest: convert},
    )


def sparing_adopted(files: GuestFiles, handler: Handler) -> Handler:
    async def checked(request: Request) -> Any:
        for guest_id in _rebuilt_by(request):
            check_native(files.find(guest_id).config)
        return await handler(request)

    return checked


def _rebuilt_by(request: Request) -> list[int]:
    """The guests of which it takes the hardware to be what their settings say."""
    match request:
        case ask.ChangeGuest() if not {*request.set, *request.delete} <= CHANGEABLE:
            return [request.vmid]
        case ask.MoveDisk():
            return [request.vmid, request.other or request.vmid]
        case ask.CloneGuest() | ask.MakeTemplate() | ask.DestroyGuest() | ask.SuspendGuest(to_disk=True):
            return [request.vmid]
        case ask.TakeSnapshot() | ask.ResizeDisk() | ask.ImportDisk():
            return [request.vmid]
    return []
