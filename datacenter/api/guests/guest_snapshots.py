"""/nodes/{node}/qemu/{vmid}/snapshot."""

from __future__ import annotations

from typing import Annotated, Any

from msgspec import Meta

from cluster.control import guest_requests as requests
from cluster.control.guest_requests import Snapshot
from datacenter import gateway
from datacenter.api.call import Call
from datacenter.api.endpoint import Endpoint, OpenRow
from datacenter.api.guests.guest_settings import typed
from datacenter.api.guests.vms import AUDIT, GUEST, OfGuest, begun, post
from datacenter.api.permission import perm
from datacenter.api.types import OptionText, Upid

SNAPSHOT = perm("/vms/{vmid}", "VM.Snapshot")
BACK = perm("/vms/{vmid}", "VM.Snapshot", "VM.Snapshot.Rollback", any=True)
LOOK = perm("/vms/{vmid}", "VM.Snapshot", "VM.Snapshot.Rollback", "VM.Audit", any=True)
Name = Annotated[str, Meta(max_length=40, description="a snapshot name of at most 40 characters")]


class TakeParameters(OfGuest, kw_only=True):
    snapname: Name
    description: OptionText | None = None
    vmstate: bool = False


class OfSnapshot(OfGuest, kw_only=True):
    snapname: Name


class DeleteParameters(OfSnapshot, kw_only=True):
    force: bool = False


class RollbackParameters(OfSnapshot, kw_only=True):
    start: bool = False


class DescribeParameters(OfSnapshot, kw_only=True):
    description: OptionText | None = None


async def snapshots(call: Call, params: OfGuest) -> list[requests.Snapshot]:
    return await gateway.call(requests.GuestSnapshots(params.vmid, user=call.user))


async def take(call: Call, params: TakeParameters) -> str:
    request = requests.TakeSnapshot(
        params.vmid, params.snapname, params.description or "", params.vmstate, user=call.user
    )
    return await begun(request)


async def delete(call: Call, params: DeleteParameters) -> str:
    return await begun(requests.DeleteSnapshot(params.vmid, params.snapname, params.force, user=call.user))


async def rollback(call: Call, params: RollbackParameters) -> str:
    return await begun(requests.RollBack(params.vmid, params.snapname, params.start, user=call.user))


async def config(call: Call, params: OfSnapshot) -> dict[str, Any]:
    found = await gateway.call(requests.GuestConfig(params.vmid, params.snapname, user=call.user))
    return {key: typed(key, value, found["type"]) for key, value in found["values"].items()}


async def describe(call: Call, params: DescribeParameters) -> None:
    if params.description is not None:
        await gateway.call(requests.DescribeSnapshot(params.vmid, params.snapname, params.description, user=call.user))


ONE = f"{GUEST}/snapshot/{{snapname}}"
ENDPOINTS = (
    Endpoint("GET", f"{GUEST}/snapshot", "List the snapshots of a VM.", snapshots, AUDIT, OfGuest, list[Snapshot],
             on_node=True),
    post("/snapshot", "Create a snapshot of a VM.", take, SNAPSHOT, TakeParameters),
    Endpoint("DELETE", ONE, "Delete a snapshot.", delete, SNAPSHOT, DeleteParameters, Upid, on_node=True),
    Endpoint("POST", f"{ONE}/rollback", "Roll back a VM to a snapshot.", rollback, BACK, RollbackParameters, Upid,
             on_node=True),
    Endpoint(
        "GET", f"{ONE}/config", "Get the VM configuration stored in a snapshot.", config, LOOK, OfSnapshot, OpenRow,
    ),
    Endpoint(
        "PUT", f"{ONE}/config", "Update the description of a snapshot.", describe, SNAPSHOT, DescribeParameters,
        on_node=True,
    ),
)  # fmt: skip
