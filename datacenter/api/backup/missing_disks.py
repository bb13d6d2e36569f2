"""/nodes/{node}/missing-disks: guests whose local disks are lost. Not in Proxmox VE."""

from __future__ import annotations

from cluster.control.backup_requests import GuestWithoutDisks, ListMissingDisks, RecoverFromBackup, RecoverFromReplica
from datacenter.api.call import Call
from datacenter.api.endpoint import Endpoint
from datacenter.api.guests.vms import OfGuest, OfNode, begun
from datacenter.api.pass_through import asks
from datacenter.api.permission import ROOT
from datacenter.api.storage.volumes import VolumeName
from datacenter.api.types import NodeName, Upid

PATH = "/nodes/{node}/missing-disks"
LIST_TIMEOUT_S = 60.0


class RecoverParameters(OfGuest, kw_only=True):
    target: NodeName


class RestoreParameters(OfGuest, kw_only=True):
    archive: VolumeName


async def restore(call: Call, params: RestoreParameters) -> str:
    return await begun(RecoverFromBackup(params.vmid, params.archive, call.user))


async def recover(call: Call, params: RecoverParameters) -> str:
    return await begun(RecoverFromReplica(params.vmid, params.target, call.user))


ENDPOINTS = (
    Endpoint(
        "GET",
        PATH,
        "List the guests whose local disks are missing, with their newest replica and backup.",
        asks(ListMissingDisks, LIST_TIMEOUT_S),
        ROOT,
        OfNode,
        list[GuestWithoutDisks],
        on_node=True,
    ),
    Endpoint(
        "POST",
        f"{PATH}/{{vmid}}/recover",
        "Move a guest whose disks are missing to a node that has its replica.",
        recover,
        ROOT,
        RecoverParameters,
        Upid,
        on_node=True,
    ),
    Endpoint(
        "POST",
        f"{PATH}/{{vmid}}/restore",
        "Restore a guest whose disks are missing, and keep its other disks.",
        restore,
        ROOT,
        RestoreParameters,
        Upid,
        on_node=True,
    ),
)
