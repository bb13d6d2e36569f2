"""Guests from elsewhere: `import-metadata` for VMs, and `aplinfo`, the catalog of container templates."""

from __future__ import annotations

from typing import Any

import msgspec

from cluster.control import storage_requests as requests
from datacenter import gateway
from datacenter.api.call import Call
from datacenter.api.empty_lists import NodeFilters
from datacenter.api.endpoint import Endpoint, OpenRow
from datacenter.api.guests.vms import OfNode
from datacenter.api.pass_through import asks
from datacenter.api.permission import SIGNED_IN, Within
from datacenter.api.storage.storages import OneNodeStorage
from datacenter.api.storage.volumes import LOOK_S, FileName, OneVolume, name_of
from datacenter.api.types import Upid

METADATA, CATALOG = "/nodes/{node}/storage/{storage}/import-metadata", "/nodes/{node}/aplinfo"


class TemplateDownload(OneNodeStorage, kw_only=True):
    template: FileName


class Template(OpenRow, kw_only=True):
    template: str
    type: str


class ImportDescription(OpenRow, kw_only=True):
    """Quire adds `empty-disks` (sizes in bytes), `secure-boot`, `tpm` and each NIC's `network`."""

    type: str
    source: str
    create_args: dict[str, Any] = msgspec.field(name="create-args")
    disks: dict[str, Any]
    net: dict[str, Any]
    warnings: list[dict[str, str]]


async def metadata(call: Call, params: OneVolume) -> dict[str, Any]:
    return await gateway.call(requests.ImportMetadata(call.user, params.storage, name_of(params)), LOOK_S)


async def templates(call: Call, params: NodeFilters) -> list[dict[str, str]]:
    return [
        each for each in await gateway.call(requests.ListTemplates(call.user)) if params.type in (None, each["type"])
    ]


async def download(call: Call, params: TemplateDownload) -> str:
    return (await gateway.call(requests.DownloadTemplate(call.user, params.storage, params.template), LOOK_S))["upid"]


ENDPOINTS = (
    Endpoint(
        "GET",
        METADATA,
        "Describe the VM in an OVA, OVF or VMX file.",
        metadata,
        Within("Datastore.Audit, Datastore.AllocateSpace or Datastore.Allocate on the storage."),
        OneVolume,
        ImportDescription,
        on_node=True,
    ),
    Endpoint(
        "GET",
        CATALOG,
        "List the container templates in the catalog.",
        templates,
        SIGNED_IN,
        NodeFilters,
        list[Template],
        on_node=True,
    ),
    Endpoint(
        "POST",
        CATALOG,
        "Download a container template from the catalog.",
        download,
        Within("Datastore.AllocateTemplate on the storage."),
        TemplateDownload,
        Upid,
        on_node=True,
    ),
    Endpoint(
        "POST",
        f"{CATALOG}/update",
        "Update the catalog from the image server.",
        asks(requests.UpdateTemplates, LOOK_S),
        Within("Datastore.AllocateTemplate on any storage."),
        OfNode,
        on_node=True,
    ),
)
