"""POST /nodes/{node}/storage/{storage}/content/{volume}: copies a disk image."""

from __future__ import annotations

from cluster.control.storage_requests import VolumeCopy
from datacenter import gateway
from datacenter.api.call import Call
from datacenter.api.endpoint import Endpoint
from datacenter.api.permission import ROOT
from datacenter.api.storage.volumes import LOOK_S, OneVolume, VolumeName, name_of
from datacenter.api.types import NodeName, Upid


class CopiedVolume(OneVolume, kw_only=True):
    """`target` is a new name on the same storage, or a volume ID."""

    target: VolumeName
    target_node: NodeName | None = None


async def copy(call: Call, params: CopiedVolume) -> str:
    target = params.target if ":" in params.target.partition("/")[0] else f"{params.storage}:{params.target}"
    request = VolumeCopy(call.user, f"{params.storage}:{name_of(params)}", target, params.target_node or "")
    return (await gateway.call(request, LOOK_S))["upid"]


ENDPOINTS = (
    Endpoint(
        "POST",
        "/nodes/{node}/storage/{storage}/content/{volume}",
        "Copy a disk image without its snapshots. The copy of a disk in use is crash-consistent.",
        copy,
        ROOT,
        CopiedVolume,
        Upid,
        on_node=True,
        deep=True,
    ),
)
