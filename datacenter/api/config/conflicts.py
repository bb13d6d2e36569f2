"""/quire/store/conflicts: list, show and reapply the changes that the cluster discarded."""

from __future__ import annotations

from typing import Any, Literal

from cluster.control.store_requests import DiscardedChange, StoreConflict, StoreConflictRestore, StoreConflicts
from datacenter import gateway
from datacenter.api.call import Call
from datacenter.api.config.store import RestoredRow, encoded, origin, restored_row
from datacenter.api.endpoint import Endpoint, Parameters, Row
from datacenter.api.permission import ROOT
from datacenter.api.types import ConflictId, Count, FileDigest, RequestId


class ListParameters(Parameters, kw_only=True):
    limit: Count = 50


class ConflictParameters(Parameters, kw_only=True):
    conflict: ConflictId


class ReapplyParameters(ConflictParameters, kw_only=True, rename="kebab"):
    request_id: RequestId | None = None
    dry_run: bool = False
    plan: FileDigest = ""


class OperationRow(Row):
    what: str
    path: str
    size: int


class ContentRow(OperationRow):
    encoding: Literal["text", "base64"] | None
    content: str | None


class ConflictRow(Row):
    id: str
    time: int
    revision: str
    user: str
    door: str
    node: str
    made: float
    operations: list[OperationRow]


class WholeConflictRow(ConflictRow):
    operations: list[ContentRow]  # type: ignore[assignment]


async def listing(call: Call, params: ListParameters) -> list[dict[str, Any]]:
    return [_row(one) for one in await gateway.call(StoreConflicts(params.limit, call.user))]


async def show(call: Call, params: ConflictParameters) -> dict[str, Any]:
    found = await gateway.call(StoreConflict(params.conflict, call.user))
    operations = [
        {"what": each["what"], "path": each["path"], "size": each["size"], **encoded(each["data"])}
        for each in found["operations"]
    ]
    return _row(found) | {"operations": operations}


async def reapply(call: Call, params: ReapplyParameters) -> dict[str, Any]:
    request = StoreConflictRestore(
        params.conflict, params.request_id, call.user, dry_run=params.dry_run, plan=params.plan
    )
    return restored_row(await gateway.call(request))


def _row(change: DiscardedChange) -> dict[str, Any]:
    times = {"time": change["time_s"], "made": change["made_s"]}
    return {"id": change["id"], **origin(change), **times, "operations": change["operations"]}


ENDPOINTS = (
    Endpoint(
        "GET", "/quire/store/conflicts", "List the configuration changes that the cluster discarded, newest first.",
        listing, ROOT, ListParameters, list[ConflictRow],
    ),
    Endpoint(
        "GET", "/quire/store/conflicts/{conflict}",
        "Get a discarded change, including the content it would have written.", show, ROOT, ConflictParameters,
        WholeConflictRow, secret=True,
    ),
    Endpoint(
        "POST", "/quire/store/conflicts/{conflict}",
        "Reapply the settings of a discarded change, overwriting the current ones. `dry-run` and `plan` work as in a "
        "restore.", reapply, ROOT, ReapplyParameters, RestoredRow,
    ),
)  # fmt: skip
