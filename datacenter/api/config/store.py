"""/quire/store: the configuration's files, their history, and restoring them.

Proxmox VE has no such endpoints, hence the prefix. Content is text, or base64 if it is not UTF-8.
"""

from __future__ import annotations

import base64
import errno
from typing import Any, Literal

from cluster.control.request import Request
from cluster.control.responses import R
from cluster.control.store_requests import (
    FileContent,
    Origin,
    PastContent,
    Restored,
    StoreDiff,
    StoreHistory,
    StoreList,
    StoreOutcome,
    StoreRead,
    StoreRestore,
    StoreShow,
    StoreWrite,
)
from cluster.errors import Changed, InvalidInput, StoreRefusal
from datacenter import gateway
from datacenter.api.call import Call
from datacenter.api.endpoint import Endpoint, Parameters, Row
from datacenter.api.parameters import HEADLINE
from datacenter.api.permission import AUDIT, ROOT, SIGNED_IN
from datacenter.api.types import Content, Count, FileDigest, Flag, RequestId, Revision, StorePath


class PathParameters(Parameters, kw_only=True):
    path: StorePath = ""


class ChangesParameters(PathParameters, kw_only=True):
    limit: Count = 50
    before: Count | None = None


class FileParameters(Parameters, kw_only=True):
    path: StorePath
    revision: Revision | None = None


class DiffParameters(Parameters, kw_only=True):
    path: StorePath
    older: Revision | None = None
    newer: Revision | None = None


class WriteParameters(Parameters, kw_only=True, rename="kebab"):
    path: StorePath
    content: Content
    encoding: Literal["text", "base64"] = "text"
    digest: FileDigest | None = None
    check: bool = True
    request_id: RequestId | None = None


class RestoreParameters(Parameters, kw_only=True, rename="kebab"):
    path: StorePath = ""
    revision: Revision
    digest: FileDigest | None = None
    request_id: RequestId | None = None
    dry_run: bool = False
    plan: FileDigest = ""


class OutcomeParameters(Parameters, kw_only=True):
    request: RequestId


class EntryRow(Row):
    name: str
    type: Literal["file", "dir"]
    size: int
    mtime: int
    inode: int


class PathRow(Row):
    path: str
    kind: Literal["file", "dir", "removed"]


class ChangeRow(Row):
    revision: str
    time: float
    user: str
    door: str
    node: str
    paths: list[PathRow]
    held: Flag


class FileRow(Row):
    path: str
    kind: Literal["file", "dir", "absent"]
    revision: str
    encoding: Literal["text", "base64"] | None
    content: str | None
    digest: str


class DiffRow(Row):
    path: str
    older: str
    newer: str
    binary: Flag
    lines: list[str]


class DoneRow(Row):
    revision: str | None
    paths: list[str]


class SkippedRow(Row):
    path: str
    reason: str


class ReturningRow(Row):
    kind: Literal["user", "token", "permission"]
    name: str
    description: str


class RestoredRow(DoneRow):
    deleted: list[str]
    skipped: list[SkippedRow]
    returning: list[ReturningRow]
    warnings: list[str]
    plan: str


class OutcomeRow(Row, rename="kebab"):
    request_id: str
    outcome: Literal["ok", "failed", "unknown"]
    revision: str | None
    message: str


def named(revision: list[int] | None) -> str | None:
    return None if revision is None else f"{revision[0]}.{revision[1]}"


def encoded(data: bytes | None) -> dict[str, Any]:
    if data is None:
        return {"encoding": None, "content": None}
    try:
        return {"encoding": "text", "content": data.decode()}
    except UnicodeDecodeError:
        return {"encoding": "base64", "content": base64.b64encode(data).decode()}


async def listing(call: Call, params: PathParameters) -> list[dict[str, Any]]:
    return [
        {"name": row["name"], "type": row["type"], "size": row["size"], "inode": row["inode"], "mtime": row["mtime_s"]}
        for row in await gateway.call(StoreList(params.path, user=call.user))
    ]


async def changes(call: Call, params: ChangesParameters) -> list[dict[str, Any]]:
    history = await gateway.call(StoreHistory(params.path, params.limit, params.before, call.user))
    return [
        {**origin(change), "paths": change["paths"], "time": change["time_s"], "held": int(change["held"])}
        for change in history["changes"]
    ]


def origin(change: Origin) -> dict[str, str | None]:
    return {
        "user": change["user"],
        "door": change["door"],
        "node": change["node"],
        "revision": named(change["revision"]),
    }


async def file(call: Call, params: FileParameters) -> dict[str, Any]:
    found: FileContent | PastContent
    if params.revision is None:
        found, kind = await gateway.call(StoreRead(params.path, user=call.user)), "file"
    else:
        past = await gateway.call(StoreShow(params.path, params.revision, user=call.user))
        found, kind = past, past["kind"]
    row = {"path": found["path"], "kind": kind, "digest": found["digest"], "revision": named(found["revision"])}
    return row | encoded(found["data"])


async def diff(call: Call, params: DiffParameters) -> dict[str, Any]:
    found = await gateway.call(StoreDiff(params.path, params.older or "", params.newer or "", call.user))
    return {**found, "binary": int(found["binary"])}


async def write(call: Call, params: WriteParameters) -> dict[str, Any]:
    content = params.content
    try:
        data = base64.b64decode(content, validate=True) if params.encoding == "base64" else content.encode()
    except ValueError:
        raise InvalidInput(HEADLINE, fields={"content": "must be base64, as encoding says"}) from None
    written = await _change(
        StoreWrite(params.path, data, params.digest, params.request_id, user=call.user, check=params.check)
    )
    return {"revision": named(written["revision"]), "paths": [params.path]}


async def _change(request: Request[R]) -> R:
    """Raises Changed if the digest no longer matches, so that clients can tell this from other refusals."""
    try:
        return await gateway.call(request)
    except StoreRefusal as refusal:
        if refusal.errno != errno.ESTALE:
            raise
        raise Changed(refusal.message, fields={"digest": "does not match the current file"}) from refusal


async def restore(call: Call, params: RestoreParameters) -> dict[str, Any]:
    request = StoreRestore(
        params.path,
        params.revision,
        params.digest,
        params.request_id,
        call.user,
        dry_run=params.dry_run,
        plan=params.plan,
    )
    return restored_row(await _change(request))


def restored_row(restored: Restored) -> dict[str, Any]:
    return {**restored, "revision": named(restored["revision"])}


async def outcome(_call: Call, params: OutcomeParameters) -> dict[str, Any]:
    found = await gateway.call(StoreOutcome(params.request))
    revision = named(found["revision"])
    return {
        "request-id": params.request,
        "outcome": found["outcome"],
        "message": found["message"],
        "revision": revision,
    }


ENDPOINTS = (
    Endpoint(
        "GET", "/quire/store/list", "List a directory in the configuration store.", listing, AUDIT, PathParameters,
        list[EntryRow],
    ),
    Endpoint(
        "GET", "/quire/store/changes", "List the change history of a path and its descendants, newest first.", changes,
        AUDIT, ChangesParameters, list[ChangeRow],
    ),
    Endpoint(
        "GET", "/quire/store/file", "Read the current version of a file, or the version at a given revision.", file,
        AUDIT, FileParameters, FileRow, secret=True,
    ),
    Endpoint(
        "GET", "/quire/store/diff", "Compare a path between two revisions, or show the diff of a single change.", diff,
        AUDIT, DiffParameters, DiffRow, secret=True,
    ),
    Endpoint(
        "PUT", "/quire/store/file",
        "Create or replace a file. With `digest`, the write succeeds only if the file's digest still matches.", write,
        ROOT, WriteParameters, DoneRow,
    ),
    Endpoint(
        "POST", "/quire/store/restore",
        "Restore the settings in a file, a directory or the entire store to a given revision. `dry-run` returns a "
        "preview; with its `plan`, the restore succeeds only if the preview still applies.", restore, ROOT,
        RestoreParameters, RestoredRow,
    ),
    Endpoint(
        "GET", "/quire/store/requests/{request}", "Get the outcome of a change by its request ID.", outcome,
        SIGNED_IN, OutcomeParameters, OutcomeRow,
    ),
)  # fmt: skip
