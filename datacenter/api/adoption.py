"""/nodes/{node}/foreign-guests: what was made in the host's libvirt or LXC, and its adoption. Quire's own."""

from __future__ import annotations

from typing import Any

from cluster.control import guest_requests as ask
from datacenter import gateway
from datacenter.api.call import Call
from datacenter.api.endpoint import Endpoint, OpenRow
from datacenter.api.guests import TASK_TIMEOUT_S, OfGuest, OfNode, begun, post
from datacenter.api.permission import ROOT, perm
from datacenter.api.types import GuestId, StorageId

PATH = "/nodes/{node}/foreign-guests"


class AdoptParameters(OfNode, kw_only=True):
    uuid: str
    vmid: GuestId | None = None


class ConvertParameters(OfGuest, kw_only=True):
    storage: StorageId = "local"


class ForeignRow(OpenRow, kw_only=True):
    """An unmanaged guest. `obstacles` lists the reasons why it cannot be adopted."""

    uuid: str
    name: str
    status: str
    obstacles: list[str]


async def listing(call: Call, _asked: OfNode) -> Any:
    return await gateway.call(ask.ForeignGuests(call.user), timeout_s=TASK_TIMEOUT_S)


async def adopt(call: Call, asked: AdoptParameters) -> int:
    told = await gateway.call(ask.AdoptGuest(asked.uuid, asked.vmid, call.user), timeout_s=TASK_TIMEOUT_S)
    return int(told["vmid"])


async def give_back(call: Call, asked: OfGuest) -> str:
    return await begun(ask.GiveGuestBack(asked.vmid, call.user))


async def convert(call: Call, asked: ConvertParameters) -> str:
    return await begun(ask.ConvertGuest(asked.vmid, asked.storage, call.user))


ENDPOINTS = (
    Endpoint(
        "GET", PATH, "List the unmanaged libvirt VMs and LXC containers on a node.", listing, perm("/vms", "VM.Audit"),
        OfNode, list[ForeignRow], on_node=True,
    ),
    Endpoint(
        "POST", PATH, "Adopt an unmanaged guest without modifying it. Returns the guest ID.", adopt, ROOT,
        AdoptParameters, int, on_node=True,
    ),
    post("/give-back", "Return an adopted VM to libvirt.", give_back, ROOT, OfGuest),
    post("/convert", "Convert a stopped, adopted VM to a regular VM.", convert, ROOT, ConvertParameters),
)  # fmt: skip
