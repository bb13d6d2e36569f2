"""The backups on a storage: which of them retention removes, and the single files in each."""

from __future__ import annotations

import base64
from typing import Annotated, Any, Literal

import msgspec
from msgspec import UNSET, Meta, UnsetType

from cluster.backup.listing import ROWS_MAX
from cluster.control import backup_requests as ask
from cluster.errors import wrong_field
from datacenter import gateway
from datacenter.api.call import Call
from datacenter.api.endpoint import Endpoint, Pieces, Row
from datacenter.api.guests.vms import begun
from datacenter.api.permission import Within
from datacenter.api.storage.storages import SEES, OneNodeStorage
from datacenter.api.storage.volumes import LOOK_S, OneVolume, name_of
from datacenter.api.types import Flag, GuestId, LongText, Upid

STORAGE = "/nodes/{node}/storage/{storage}"
FILES = f"{STORAGE}/file-restore"
READ = Within(
    "Datastore.Allocate on the storage, or both Datastore.AllocateSpace on the storage and VM.Backup on the"
    " backup's guest."
)
Keep = Annotated[str, Meta(max_length=256, description="a retention policy, like keep-last=3,keep-daily=7")]
Offset = Annotated[int, Meta(ge=0, le=2**60, description="a number of bytes")]
Search = Annotated[str, Meta(max_length=256, description="a part of the name, in any case")]
After = Annotated[str, Meta(max_length=1025, description="the name that the page follows, like file or directory/")]
Before = Annotated[str, Meta(max_length=1025, description="the name that the page precedes, like file or directory/")]


class PruneParameters(OneNodeStorage, kw_only=True):
    """Without `prune-backups` as the storage says."""

    prune_backups: Keep | None = msgspec.field(default=None, name="prune-backups")
    type: Literal["qemu", "lxc"] | None = None
    vmid: GuestId | None = None


class OfFile(OneVolume, kw_only=True):
    """`filepath` is a path in the backup, as it is or in base64."""

    filepath: LongText


class OfFolder(OfFile, kw_only=True):
    """`filepath` is a path in the backup, as it is or in base64. Directories come first, then files, each by name."""

    search: Search = ""
    after: After = ""
    before: Before = ""
    limit: Annotated[int, Meta(ge=1, le=ROWS_MAX, description="the most entries to return")] = ROWS_MAX


class WholeFile(OfFile, kw_only=True):
    """A folder comes as a tar, whatever `tar` says. With `archive` a file does too, which keeps its holes."""

    tar: bool = False
    archive: bool = False


class PieceOfFile(OfFile, kw_only=True):
    """With `archive` a file comes as a tar. With `stream` the chunks of a tar come before its size is known."""

    offset: Offset = 0
    archive: bool = False
    stream: bool = False


class BackedUpFile(Row, kw_only=True):
    """An entry in a backup. `type` is d (directory), f (file), v (disk or file system) or l (link or other).

    `warning` is unclean, incomplete, encrypted, unsupported, damaged, unreadable, needs-lvm2 or needs-ntfs-3g.
    Only a sparse file has `allocated`, the size of its data."""

    filepath: str
    text: str
    type: str
    leaf: Flag
    size: int | UnsetType = UNSET
    allocated: int | UnsetType = UNSET
    mtime: int | UnsetType = UNSET
    warning: str | UnsetType = UNSET


class FilePiece(Row, kw_only=True):
    """A chunk of a file. `data` is base64-encoded; `size` is the total size of the file.

    Chunks belong together only if they have the same `version`. With `growing`, the size is not final yet."""

    name: str
    size: int
    data: str
    version: str | UnsetType = UNSET
    growing: Flag | UnsetType = UNSET


async def plan(call: Call, asked: PruneParameters) -> list[ask.PruneMark]:
    request = ask.PlanPruning(asked.storage, asked.prune_backups or "", asked.type or "", asked.vmid, call.user)
    return await gateway.call(request, LOOK_S)


async def prune(call: Call, asked: PruneParameters) -> str:
    return await begun(ask.Prune(asked.storage, asked.prune_backups or "", asked.type or "", asked.vmid, call.user))


async def files(call: Call, asked: OfFolder) -> list[BackedUpFile]:
    folder, selection = _path(asked), ask.FileSelection(asked.search, asked.after, asked.before, asked.limit)
    return [
        BackedUpFile(
            filepath=base64.b64encode(f"{folder.rstrip('/')}/{each['name']}".encode()).decode(), text=each["name"],
            type=each["type"], leaf=0 if each["type"] in "dv" else 1, size=each.get("size", UNSET),
            allocated=each.get("allocated", UNSET), mtime=each.get("mtime", UNSET), warning=each.get("warning", UNSET),
        )
        for each in await gateway.call(ask.BackupFiles(_volume(asked), folder, call.user, selection), LOOK_S)
    ]  # fmt: skip


async def piece(call: Call, asked: PieceOfFile) -> dict[str, Any]:
    request = ask.BackupFileChunk(_volume(asked), _path(asked), asked.offset, call.user, asked.archive, asked.stream)
    found = await gateway.call(request, LOOK_S)
    row = {**found, "data": msgspec.to_builtins(found["data"])}  # base64
    return row | {"growing": 1} if found.get("growing") else row


async def download(_call: Call, asked: WholeFile) -> Pieces:
    given = {name: getattr(asked, name) for name in ("node", "storage", "volume", "filepath")}
    return Pieces(f"{FILES}/piece", given | {"archive": "1"} if asked.archive else given)


def _volume(asked: OfFile) -> str:
    return f"{asked.storage}:{name_of(asked)}"


def _path(asked: OfFile) -> str:
    if asked.filepath.startswith("/"):
        return asked.filepath
    try:
        return base64.b64decode(asked.filepath, validate=True).decode()
    except ValueError:
        raise wrong_field("filepath", "must begin with a slash, or be in base64") from None


_PRUNE = Within(
    "Datastore.Allocate on the storage. To prune a single guest's backups: Datastore.AllocateSpace on the"
    " storage and VM.Backup on the guest."
)

ENDPOINTS = (
    Endpoint(
        "GET", f"{STORAGE}/prunebackups", "Preview which backups the retention settings would prune.", plan, SEES,
        PruneParameters, list[ask.PruneMark], on_node=True,
    ),
    Endpoint(
        "DELETE", f"{STORAGE}/prunebackups", "Prune backups according to the retention settings.", prune, _PRUNE,
        PruneParameters, Upid, on_node=True,
    ),
    Endpoint(
        "GET", f"{FILES}/list", "List the contents of a directory in a backup.", files, READ, OfFolder,
        list[BackedUpFile], on_node=True,
    ),
    Endpoint(
        "GET", f"{FILES}/piece", "Read a one-megabyte chunk of a file in a backup.", piece, READ, PieceOfFile,
        FilePiece, on_node=True, secret=True,
    ),
    Endpoint(
        "GET", f"{FILES}/download",
        "Download a file from a backup, or a directory as a tar archive. Returns raw bytes without a JSON" " envelope.",
        download, READ, WholeFile, bytes,
    ),
)  # fmt: skip
