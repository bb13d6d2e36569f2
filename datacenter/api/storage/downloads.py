"""/nodes/{node}/query-url-metadata and …/download-url: a file by its address, looked at and fetched by the node."""

from __future__ import annotations

from typing import Annotated

import msgspec
from msgspec import UNSET, Meta, UnsetType

from cluster.control.container_requests import PullImage
from cluster.control.storage_requests import Download, LookAtAddress
from datacenter import gateway
from datacenter.api.call import Call
from datacenter.api.endpoint import Endpoint, Parameters, Row
from datacenter.api.permission import Within
from datacenter.api.storage.storages import OneNodeStorage
from datacenter.api.storage.uploads import UploadParameters
from datacenter.api.types import NodeName, Text, Upid

LOOK_S = 60.0
Url = Annotated[str, Meta(pattern=r"\Ahttps?://[^\s]+\Z", max_length=4096, description="an http:// or https:// URL")]


class LookParameters(Parameters, kw_only=True):
    node: NodeName
    url: Url
    verify_certificates: bool = msgspec.field(default=True, name="verify-certificates")


class DownloadParameters(UploadParameters, kw_only=True):
    url: Url
    compression: Text | None = None
    verify_certificates: bool = msgspec.field(default=True, name="verify-certificates")


class PullParameters(OneNodeStorage, kw_only=True):
    reference: Text
    filename: Text | None = None


class FileRow(Row, kw_only=True):
    """Metadata of a remote file. `size` is omitted if the server does not report it."""

    filename: str
    mimetype: str
    size: int | UnsetType = UNSET


async def look(call: Call, asked: LookParameters) -> FileRow:
    found = await gateway.call(LookAtAddress(call.user, asked.url, asked.verify_certificates), timeout_s=LOOK_S)
    size = UNSET if found["size"] is None else found["size"]
    return FileRow(filename=found["filename"], mimetype=found["mimetype"], size=size)


async def download(call: Call, asked: DownloadParameters) -> str:
    asked.check_checksum()
    begun = await gateway.call(
        Download(
            call.user, asked.storage, asked.url, asked.content, asked.filename, asked.checksum or "",
            asked.checksum_algorithm or "", asked.compression or "", asked.verify_certificates,
        )
    )  # fmt: skip
    return begun["upid"]


async def pull(call: Call, asked: PullParameters) -> str:
    return str((await gateway.call(PullImage(asked.storage, asked.reference, asked.filename or "", call.user)))["upid"])


_NETWORK = "Sys.AccessNetwork on the node, or both Sys.Audit and Sys.Modify on /"
ENDPOINTS = (
    Endpoint(
        "GET", "/nodes/{node}/query-url-metadata", "Query the file name, size and MIME type of a URL.", look,
        Within(f"{_NETWORK}."), LookParameters, FileRow, on_node=True,
    ),
    Endpoint(
        "POST", "/nodes/{node}/storage/{storage}/download-url", "Download a file from a URL to a storage.", download,
        Within(f"Datastore.AllocateTemplate on the storage, plus either {_NETWORK}."), DownloadParameters, Upid,
        on_node=True,
    ),
    Endpoint(
        "POST", "/nodes/{node}/storage/{storage}/oci-registry-pull", "Pull an OCI image from a registry to a storage.",
        pull, Within(f"Datastore.AllocateTemplate on the storage, plus either {_NETWORK}."), PullParameters, Upid,
        on_node=True,
    ),
)  # fmt: skip
