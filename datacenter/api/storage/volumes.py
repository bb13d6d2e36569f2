"""/nodes/{node}/storage/{storage}/content: what lies on a storage, asked of the node itself."""

from __future__ import annotations

import re
from typing import Annotated, Literal

from msgspec import UNSET, Meta, UnsetType

from cluster.control.storage_requests import VolumeAllocate, VolumeChange, VolumeList, VolumeRemove, VolumeShow
from cluster.errors import InvalidInput
from datacenter import gateway
from datacenter.api.call import Call
from datacenter.api.endpoint import Endpoint, Row
from datacenter.api.parameters import HEADLINE
from datacenter.api.permission import Within, perm
from datacenter.api.storage.storages import SEES, OneNodeStorage
from datacenter.api.types import Flag, GuestId, LongText

LOOK_S = 30.0  # the daemon says earlier what is wrong
UNITS = {"": 1 << 10, "M": 1 << 20, "G": 1 << 30}

Content = Literal["backup", "images", "import", "iso", "none", "rootdir", "snippets", "vztmpl"]
Size = Annotated[
    str, Meta(pattern=r"\A[0-9]{1,12}[MG]?\Z", description="a size in KiB, or with the suffix M (MiB) or G (GiB)")
]
FileName = Annotated[str, Meta(min_length=1, max_length=255, description="a file name of at most 255 characters")]
VolumeName = Annotated[str, Meta(min_length=1, max_length=1000, description="a volume name or volume ID")]
Delay = Annotated[int, Meta(ge=1, le=30, description="a number of seconds from 1 to 30")]


class ContentParameters(OneNodeStorage, kw_only=True):
    content: Content | None = None
    vmid: GuestId | None = None
    references: bool = False


class NewImage(OneNodeStorage, kw_only=True):
    """An empty `filename` takes the next free name."""

    vmid: GuestId
    filename: Annotated[str, Meta(max_length=255, description="a file name of at most 255 characters")]
    size: Size
    format: Literal["raw", "qcow2", "subvol", "vmdk"] | None = None


class OneVolume(OneNodeStorage, kw_only=True):
    volume: VolumeName


class ChangedVolume(OneVolume, kw_only=True):
    notes: LongText | None = None
    protected: bool | None = None


class RemovedVolume(OneVolume, kw_only=True):
    delay: Delay | None = None


class VolumeRow(Row, kw_only=True):
    """A volume. `size` is the virtual size visible to the guest; `used` is the space used on the storage. For RBD
    and inactive LVM volumes that would take long to find out, so it is `size`, and `used_unknown` is set. With
    `references=1`, a disk that no guest refers to is `unreferenced`. A backup that cannot be restored has the reason in
    `damaged`."""

    volid: str
    content: str
    format: str
    size: int
    used: int
    ctime: int
    used_unknown: Flag | UnsetType = UNSET
    vmid: int | UnsetType = UNSET
    parent: str | UnsetType = UNSET
    notes: str | UnsetType = UNSET
    protected: Flag | UnsetType = UNSET
    subtype: str | UnsetType = UNSET
    unreferenced: Flag | UnsetType = UNSET
    damaged: str | UnsetType = UNSET


class VolumeFacts(Row, kw_only=True):
    path: str
    size: int
    used: int
    format: str
    notes: str | UnsetType = UNSET
    protected: Flag | UnsetType = UNSET
    damaged: str | UnsetType = UNSET


async def content(call: Call, asked: ContentParameters) -> list[VolumeRow]:
    request = VolumeList(call.user, asked.storage, asked.content or "", asked.vmid, asked.references)
    found = await gateway.call(request, LOOK_S)
    return [
        VolumeRow(
            volid=each["volid"], content=each["content"], format=each["format"], size=each["size"],
            used=each.get("used", each["size"]), used_unknown=UNSET if "used" in each else 1,
            unreferenced=1 if "unreferenced" in each else UNSET,
            ctime=each["made_s"], vmid=each.get("guest") or UNSET,
            parent=each.get("parent", UNSET), notes=each.get("notes", UNSET),
            protected=1 if "protected" in each else UNSET,
            subtype=each.get("kind", UNSET), damaged=each.get("damaged", UNSET),
        )
        for each in found
    ]  # fmt: skip


async def allocate(call: Call, asked: NewImage) -> str:
    number, unit = re.findall(r"([0-9]+)([MG]?)", asked.size)[0]
    size = int(number) * UNITS[unit]
    made = VolumeAllocate(call.user, asked.storage, asked.vmid, size, asked.format or "", asked.filename)
    return await gateway.call(made, LOOK_S)


async def show(call: Call, asked: OneVolume) -> VolumeFacts:
    found = await gateway.call(VolumeShow(call.user, asked.storage, name_of(asked)), LOOK_S)
    is_backup = found["content"] == "backup"
    return VolumeFacts(
        path=found["path"], size=found["size"], used=found.get("used", 0),
        format=found["format"] if found["content"] in ("images", "rootdir", "import") else "raw",
        notes=found["notes"] if is_backup else UNSET,
        protected=UNSET if not is_backup else 1 if found["protected"] else 0,
        damaged=found.get("damaged") or UNSET,
    )  # fmt: skip


async def change(call: Call, asked: ChangedVolume) -> None:
    await gateway.call(VolumeChange(call.user, asked.storage, name_of(asked), asked.notes, asked.protected), LOOK_S)


async def remove(call: Call, asked: RemovedVolume) -> str | None:
    wait_s = asked.delay or 0
    found = await gateway.call(VolumeRemove(call.user, asked.storage, name_of(asked), wait_s), LOOK_S + wait_s)
    return found["upid"]


def name_of(asked: OneVolume) -> str:
    """Clients send the name alone or the whole id. Raises InvalidInput for an id of another storage."""
    storage, colon, name = asked.volume.partition(":")
    if not colon or "/" in storage:  # a file name may contain a colon
        return asked.volume
    if storage != asked.storage:
        raise InvalidInput(HEADLINE, fields={"volume": f"does not belong to storage {asked.storage}"})
    return name


_CONTENT = "/nodes/{node}/storage/{storage}/content"
_ONE = f"{_CONTENT}/{{volume}}"
_READ = Within(
    "Datastore.Allocate on the storage. For ISOs, templates and imports, Datastore.Audit or"
    " Datastore.AllocateSpace is sufficient. For a disk image: Datastore.Audit, and VM.Config.Disk on its"
    " guest. For a backup: Datastore.AllocateSpace, and VM.Backup on its guest."
)
_FREE = Within(
    "Datastore.Allocate on the storage. For a backup: Datastore.AllocateSpace on the storage and VM.Backup"
    " on its guest."
)

ENDPOINTS: tuple[Endpoint, ...] = (
    Endpoint(
        "GET", _CONTENT, "List the volumes on a storage.", content, SEES, ContentParameters, list[VolumeRow],
        on_node=True,
    ),
    Endpoint(
        "POST", _CONTENT, "Create an empty disk image.", allocate,
        perm("/storage/{storage}", "Datastore.AllocateSpace"), NewImage, str, on_node=True,
    ),
    Endpoint(
        "GET", _ONE, "Get the attributes of a volume.", show, _READ, OneVolume, VolumeFacts, on_node=True, deep=True,
    ),
    Endpoint(
        "PUT", _ONE, "Update the notes and protection of a backup.", change, _READ, ChangedVolume, on_node=True,
        deep=True,
    ),
    Endpoint("DELETE", _ONE, "Delete a volume.", remove, _FREE, RemovedVolume, str | None, on_node=True, deep=True),
)  # fmt: skip
