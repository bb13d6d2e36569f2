"""/nodes/{node}/storage/{storage}/upload: a file from outside, which the web server has put where the daemon takes it.

The endpoint is asked twice (`datacenter/web/uploads.py`): before the file, whether and where to it may come, and once
it is there. For another node this one takes it in and carries it on.
"""

from __future__ import annotations

import asyncio
from pathlib import Path
from typing import Annotated, Any, Literal

import msgspec

from cluster.control.storage_requests import UploadPart, UploadPlace, UploadTake
from cluster.errors import InvalidInput
from datacenter import gateway
from datacenter.api import forward
from datacenter.api.call import Call
from datacenter.api.endpoint import Endpoint, Parameters
from datacenter.api.parameters import HEADLINE, WrongBody, read
from datacenter.api.permission import perm
from datacenter.api.storage.multipart import Form, Malformed, read_form
from datacenter.api.storage.storages import OneNodeStorage
from datacenter.api.types import Text
from datacenter.web.uploads import BYTES_MAX, UPLOAD

PART_TIMEOUT_S = 120.0


class UploadParameters(OneNodeStorage, kw_only=True):
    content: Literal["iso", "vztmpl", "import"]
    filename: Text
    checksum: Text | None = None
    checksum_algorithm: Literal["md5", "sha1", "sha224", "sha256", "sha384", "sha512"] | None = msgspec.field(
        default=None, name="checksum-algorithm"
    )

    def check_checksum(self) -> None:
        if (self.checksum is None) != (self.checksum_algorithm is None):
            raise InvalidInput(HEADLINE, fields={"checksum": "must be given together with checksum-algorithm"})


class Part(Parameters, kw_only=True):
    """In the address of a request whose body is a part of the form: `upload` is the sender's name for the whole."""

    upload: Text
    offset: Annotated[int, msgspec.Meta(ge=0, le=BYTES_MAX)]
    total: Annotated[int, msgspec.Meta(ge=1, le=BYTES_MAX)]


async def without_file(_call: Call, _asked: Parameters) -> str:
    raise WrongBody(400, "send the file in a form (multipart/form-data), last and with the name filename")


async def answer(request: Any, call: Call, in_path: dict[str, str], elsewhere: bool) -> str | int:
    """Where the file may lie; once it does, the id of the task that takes it in, or after a part how many bytes are
    here. Raises QuireError, WrongBody."""
    part = read(Part, request.GET.dict()) if "upload" in request.GET else None
    arrived = request.scope[UPLOAD]
    if not arrived:
        return await gateway.call(UploadPlace(call.user, in_path["storage"], elsewhere))
    try:
        if part is not None:
            asked = UploadPart(call.user, in_path["storage"], arrived["file"], part.upload, part.offset, part.total)
            if (received := await gateway.call(asked, timeout_s=PART_TIMEOUT_S)) < part.total:
                return received
        return await _taken(request, call, in_path, elsewhere, arrived)
    except BaseException:
        Path(arrived["path"]).unlink(missing_ok=True)
        raise


async def _taken(request: Any, call: Call, in_path: dict[str, str], elsewhere: bool, arrived: dict[str, str]) -> str:
    content_type = request.headers.get("Content-Type", "")
    form = await received_form(request)
    asked = read(UploadParameters, {**form.fields, **in_path, "filename": form.name})
    asked.check_checksum()
    taken = await gateway.call(
        UploadTake(
            call.user, asked.storage, arrived["file"], asked.content, form.name, form.start, form.size,
            asked.checksum or "", asked.checksum_algorithm or "", in_path["node"] if elsewhere else "",
            forward.credentials(request), content_type,
        )
    )  # fmt: skip
    return taken["upid"]


async def received_form(request: Any) -> Form:
    """Raises WrongBody."""
    try:
        return await asyncio.to_thread(_form, request.scope[UPLOAD]["path"], request.headers.get("Content-Type", ""))
    except Malformed as error:
        raise WrongBody(400, str(error)) from None


def _form(path: str, content_type: str) -> Form:
    with open(path, "rb") as body:
        return read_form(body, content_type)


ENDPOINTS: tuple[Endpoint, ...] = (
    Endpoint(
        "POST", "/nodes/{node}/storage/{storage}/upload", "Upload a file to a storage.", without_file,
        perm("/storage/{storage}", "Datastore.AllocateTemplate"), UploadParameters, str,
    ),
)  # fmt: skip
