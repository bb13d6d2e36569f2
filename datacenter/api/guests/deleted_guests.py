"""/nodes/{node}/deleted-guests: the trash."""

from __future__ import annotations

from cluster.control import guest_requests as requests
from cluster.control.guest_requests import DeletedGuest
from datacenter import gateway
from datacenter.api.call import Call
from datacenter.api.endpoint import Endpoint
from datacenter.api.guests.vms import TASK_TIMEOUT_S, OfGuest, OfNode, begun
from datacenter.api.permission import SIGNED_IN, Within
from datacenter.api.types import Upid

PATH = "/nodes/{node}/deleted-guests"
ALLOCATE = Within("VM.Allocate on the deleted guest: its own permissions and pool count, not those of its ID.")


async def listing(call: Call, _params: OfNode) -> list[DeletedGuest]:
    return await gateway.call(requests.DeletedGuests(call.user), timeout_s=TASK_TIMEOUT_S)


async def restore(call: Call, params: OfGuest) -> None:
    await gateway.call(requests.RestoreGuest(params.vmid, user=call.user), timeout_s=TASK_TIMEOUT_S)


async def purge(call: Call, params: OfGuest) -> str:
    return await begun(requests.PurgeGuest(params.vmid, user=call.user))


ENDPOINTS = (
    Endpoint("GET", PATH, "List the guests deleted in the last seven days and their storage usage.", listing, SIGNED_IN,
             OfNode, list[DeletedGuest], on_node=True),
    Endpoint("POST", f"{PATH}/{{vmid}}/restore", "Restore a deleted guest from the trash.", restore, ALLOCATE, OfGuest,
             on_node=True),
    Endpoint(
        "DELETE", f"{PATH}/{{vmid}}", "Permanently delete a guest from the trash.", purge, ALLOCATE, OfGuest, Upid,
        on_node=True,
    ),
)  # fmt: skip
