"""/nodes/{node}/qemu/{vmid}/cloudinit: the cloud-init drive."""

from __future__ import annotations

from typing import Any, Literal

from msgspec import UNSET, UnsetType

from cluster.control import guest_requests as requests
from datacenter import gateway
from datacenter.api.call import Call
from datacenter.api.endpoint import Endpoint, Row
from datacenter.api.guests.guest_settings import typed_rows
from datacenter.api.guests.vms import AUDIT, GUEST, TASK_TIMEOUT_S, OfGuest
from datacenter.api.permission import perm

PATH = f"{GUEST}/cloudinit"


class DumpParameters(OfGuest, kw_only=True):
    type: Literal["user", "network", "meta"]


class ChangeRow(Row, kw_only=True):
    """`value` is the current value on the cloud-init drive; `pending` is the value after the drive is regenerated."""

    key: str
    value: Any = UNSET
    pending: Any = UNSET
    delete: int | UnsetType = UNSET


async def changes(call: Call, params: OfGuest) -> list[dict[str, Any]]:
    return typed_rows(await gateway.call(requests.CloudInitChanges(params.vmid, user=call.user)))


async def renew(call: Call, params: OfGuest) -> None:
    await gateway.call(requests.RenewCloudInit(params.vmid, user=call.user), timeout_s=TASK_TIMEOUT_S)


async def dump(call: Call, params: DumpParameters) -> str:
    return await gateway.call(requests.CloudInitDocument(params.vmid, params.type, user=call.user))


ENDPOINTS = (
    Endpoint("GET", PATH, "List the current and pending values of the cloud-init drive.", changes, AUDIT, OfGuest,
             list[ChangeRow]),
    Endpoint(
        "PUT", PATH, "Regenerate the cloud-init drive.", renew, perm("/vms/{vmid}", "VM.Config.Cloudinit"), OfGuest,
        on_node=True,
    ),
    Endpoint(
        "GET", f"{PATH}/dump", "Get the generated cloud-init user, network or meta data.", dump, AUDIT, DumpParameters,
        str, on_node=True,
    ),
)  # fmt: skip
