"""Requests about storages, pools, and the volumes on the node that handles the request. Sizes are in bytes."""

from __future__ import annotations

from typing import Literal, NotRequired, TypedDict

from cluster.control.request import Request
from cluster.control.responses import TaskStarted
from cluster.secret import Secret

StorageConfig = dict[str, str | int]  # `storage`, `type`, `digest`, and the settings of that type


class Storages(Request[list[StorageConfig]], tag="storage.list"):
    """The storages that `user` may see."""

    user: str


class StorageShow(Request[StorageConfig], tag="storage.show"):
    user: str
    storage: str


class ImageFormats(TypedDict):
    supported: list[str]
    default: str


class StorageStatus(TypedDict):
    node: str
    storage: str
    type: str
    content: str
    shared: bool
    enabled: bool
    here: bool  # configured for this node
    active: bool
    reason: str  # why it is not active
    since_s: float | None
    total: int
    used: int
    avail: int
    formats: NotRequired[ImageFormats]
    metadata: NotRequired[float]
    full_in_days: NotRequired[int]
    health: NotRequired[str]


class StorageStates(Request[list[StorageStatus]], tag="storage.states"):
    """The last measurement of each visible storage on each node, or on `node`.

    With `node`, it waits a few seconds for the first measurement of a storage that was just defined."""

    user: str
    node: str = ""


class StorageHistory(Request[list[dict[str, float]]], tag="storage.history"):
    """`time`, `used` and `total` for each step of `frame`. A step without a measurement has only its time."""

    user: str
    storage: str
    frame: Literal["recent", "hour", "day", "week", "month", "year", "decade"]
    maximum: bool = False


class StorageAdd(Request[None], tag="storage.add"):
    user: str
    storage: str
    type: str
    settings: dict[str, str] = {}


class StorageType(TypedDict):
    type: str


class StorageChange(Request[StorageType], tag="storage.change"):
    user: str
    storage: str
    settings: dict[str, str] = {}
    delete: list[str] = []
    digest: str | None = None


class StorageRemove(Request[None], tag="storage.remove"):
    """Also removes its secrets, permissions and pool memberships. The data on it stays."""

    user: str
    storage: str
    digest: str | None = None


class AcceptRepository(Request[str], tag="storage.accept-repository"):
    """Use the restic repository that is at the storage's location now, or create one there. Returns its ID.

    With `keep`, the earlier repositories stay accepted."""

    user: str
    storage: str
    keep: bool = False


class PoolGuest(TypedDict):
    vmid: int
    type: str
    node: str


class Pool(TypedDict):
    poolid: str
    comment: str
    guests: list[PoolGuest]
    storages: list[str]


class Pools(Request[list[Pool]], tag="pool.list"):
    """The pools on which `user` has Pool.Audit, or with `for_new_guest`, VM.Allocate or Pool.Allocate."""

    user: str
    for_new_guest: bool = False


class PoolAdd(Request[None], tag="pool.add"):
    user: str
    poolid: str
    comment: str = ""


class PoolChange(Request[None], tag="pool.change"):
    """Adds members, or removes them with `delete`. `allow_move` takes guests from their current pool."""

    user: str
    poolid: str
    comment: str | None = None
    vms: list[str] = []
    storage: list[str] = []
    delete: bool = False
    allow_move: bool = False


class PoolRemove(Request[None], tag="pool.remove"):
    user: str
    poolid: str


class VolumeRow(TypedDict):
    """The fields of `cluster.storage.volumes.Volume`. Lists leave out the empty optional ones."""

    volid: str
    content: str
    format: str
    size: int
    used: NotRequired[int]
    made_s: int
    guest: NotRequired[int | None]
    parent: NotRequired[str]
    notes: NotRequired[str]
    protected: NotRequired[bool]
    kind: NotRequired[str]
    damaged: NotRequired[str]
    unreferenced: NotRequired[bool]


class VolumeDetails(VolumeRow):
    name: str
    path: str


class VolumeList(Request[list[VolumeRow]], tag="volume.list"):
    """The volumes that `user` may read, by name. `check_references` marks the disks that no guest refers to."""

    user: str
    storage: str
    content: str = ""
    vmid: int | None = None
    check_references: bool = False


class VolumeShow(Request[VolumeDetails], tag="volume.show"):
    user: str
    storage: str
    volume: str


class VolumeAllocate(Request[str], tag="volume.allocate"):
    """Creates an empty image and returns its volume ID."""

    user: str
    storage: str
    vmid: int
    size: int
    format: str = ""
    filename: str = ""


class VolumeChange(Request[None], tag="volume.change"):
    """Sets a backup's notes and protection. None leaves a value unchanged."""

    user: str
    storage: str
    volume: str
    notes: str | None = None
    protected: bool | None = None


class OptionalTask(TypedDict):
    upid: str | None


class VolumeRemove(Request[OptionalTask], tag="volume.remove"):
    """`upid` is None if the volume was deleted within `wait_s`."""

    user: str
    storage: str
    volume: str
    wait_s: float = 0.0


class VolumeCopy(Request[TaskStarted], tag="volume.copy"):
    """`volume` and `target` are volume IDs. An empty `target_node` is this node."""

    user: str
    volume: str
    target: str
    target_node: str = ""


class UploadPlace(Request[str], tag="upload.place"):
    """Returns the path of an empty file for the site to fill. `elsewhere`: the storage is another node's."""

    user: str
    storage: str
    elsewhere: bool = False


class UploadPart(Request[int], tag="upload.part"):
    """Appends `file` to the upload `name` and returns the bytes received so far. A part that is out of order is
    dropped. After the last part, `file` holds the whole upload."""

    user: str
    storage: str
    file: str
    name: str
    offset: int
    total: int


class UploadTake(Request[TaskStarted], tag="upload.take"):
    """Stores `size` bytes of `file` from `start` on, or forwards the whole request body to `node`."""

    user: str
    storage: str
    file: str
    content: str
    filename: str
    start: int
    size: int
    checksum: str = ""
    algorithm: str = ""
    node: str = ""
    credentials: dict[str, Secret] = {}
    content_type: str = ""


class UrlMetadata(TypedDict):
    filename: str
    mimetype: str
    size: int | None


class LookAtAddress(Request[UrlMetadata], tag="storage.look-at-address"):
    user: str
    url: str
    verify: bool = True


class Download(Request[TaskStarted], tag="storage.download"):
    """With `compression` the file is stored decompressed."""

    user: str
    storage: str
    url: str
    content: str
    filename: str
    checksum: str = ""
    algorithm: str = ""
    compression: str = ""
    verify: bool = True


class ImportMetadata(Request[dict[str, object]], tag="volume.import-metadata"):
    """The VM that an OVA, OVF or VMX file describes."""

    user: str
    storage: str
    volume: str


CATALOG_PREFIX = "catalog:"  # before the name of a container template that is downloaded if it is missing


class ListTemplates(Request[list[dict[str, str]]], tag="templates"):
    """The catalog as of its last update on this node."""

    user: str


class UpdateTemplates(Request[None], tag="templates.update"):
    user: str


class DownloadTemplate(Request[TaskStarted], tag="templates.download"):
    user: str
    storage: str
    template: str
