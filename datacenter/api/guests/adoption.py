"""/nodes/{node}/foreign-guests: unmanaged libvirt and LXC guests, and their adoption. A Quire extension."""

from __future__ import annotations

from cluster.control import guest_requests as requests
from datacenter import gateway
from datacenter.api.call import Call
from datacenter.api.endpoint import Endpoint, OpenRow
from datacenter.api.guests.vms import TASK_TIMEOUT_S, OfGuest, OfNode, begun, post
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


async def listing(call: Call, _params: OfNode) -> list[requests.UnmanagedGuest]:
    return await gateway.call(requests.ForeignGuests(call.user), timeout_s=TASK_TIMEOUT_S)


async def adopt(call: Call, params: AdoptParameters) -> int:
    result = await gateway.call(requests.AdoptGuest(params.uuid, params.vmid, call.user), timeout_s=TASK_TIMEOUT_S)
    return result["vmid"]


async def give_back(call: Call, params: OfGuest) -> str:
    return await begun(requests.GiveGuestBack(params.vmid, call.user))


async def convert(call: Call, params: ConvertParameters) -> str:
    return await begun(requests.ConvertGuest(params.vmid, params.storage, call.user))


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
