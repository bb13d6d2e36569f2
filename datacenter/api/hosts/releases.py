"""The Quire extension /cluster/updates/release: a signed release for the next rolling update."""

from __future__ import annotations

from pathlib import Path
from typing import Any

from cluster.control.update_requests import DeleteRelease, PlaceRelease, UploadRelease
from datacenter import gateway
from datacenter.api.call import Call
from datacenter.api.endpoint import Endpoint, Parameters
from datacenter.api.hosts.updates import TIMEOUT_S
from datacenter.api.parameters import read
from datacenter.api.pass_through import asks
from datacenter.api.permission import ROOT
from datacenter.api.storage.uploads import received_form, without_file
from datacenter.api.types import Text
from datacenter.web.uploads import UPLOAD

RELEASE, UPLOAD_RELEASE = "/cluster/updates/release", "/cluster/updates/release/upload"


class ReleaseParameters(Parameters, kw_only=True):
    """`filename` is the release archive, sent as a file in multipart/form-data."""

    filename: Text


async def receive(request: Any, call: Call) -> str:
    """Returns a path for the body in the preflight, and then a UPID; see `datacenter/web/uploads.py`."""
    if not (arrived := request.scope[UPLOAD]):
        return await gateway.call(PlaceRelease(user=call.user))
    try:
        form = await received_form(request)
        read(ReleaseParameters, {**request.GET.dict(), **form.fields, "filename": form.name})
        return await gateway.call(UploadRelease(arrived["file"], form.start, form.size, call.user))
    except BaseException:
        Path(arrived["path"]).unlink(missing_ok=True)
        raise


ENDPOINTS = (
    Endpoint(
        "POST",
        UPLOAD_RELEASE,
        "Upload a signed Quire release to all nodes.",
        without_file,
        ROOT,
        ReleaseParameters,
        str,
    ),
    Endpoint("DELETE", RELEASE, "Delete the uploaded release from all nodes.", asks(DeleteRelease, TIMEOUT_S), ROOT),
)
