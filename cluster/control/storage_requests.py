"""Requests about storages, the volumes on them, and pools. Like `requests.py`, whose manner and rules hold here too."""

from __future__ import annotations

from cluster.control.request import Request
from cluster.secret import Secret

# --- which storages there are ---------------------------------------------------------------------------------------


class Storages(Request, tag="storage.list"):
    """→ [{storage, type, content, digest, …}]: those that `user` may see, with every setting as programs know it.
    How full they are is `StorageStates`."""

    user: str


class StorageShow(Request, tag="storage.show"):
    """→ one of them. Raises NotFound."""

    user: str
    storage: str


class StorageStates(Request, tag="storage.states"):
    """→ [{node, storage, type, content, shared, enabled, here, active, reason, since_s, total, used, avail, formats?}]:
    each storage that `user` may see, as each node last measured it, in bytes; of one node, where that is named.
    `here`: is it for that node? `reason` is a sentence while it is not `active`. Never waits for a storage."""

    user: str
    node: str = ""


class StorageAdd(Request, tag="storage.add"):
    """→ null. Raises InvalidInput naming the setting, Conflict."""

    user: str
    storage: str
    type: str
    settings: dict[str, str] = {}


class StorageChange(Request, tag="storage.change"):
    """→ {type}. `digest` is what the file was when it was read. Raises InvalidInput, NotFound, Conflict."""

    user: str
    storage: str
    settings: dict[str, str] = {}
    delete: list[str] = []
    digest: str | None = None


class StorageRemove(Request, tag="storage.remove"):
    """With its secrets, the rights on it, and its places in pools; nothing that lies on it. → null. Raises NotFound,
    Conflict."""

    user: str
    storage: str
    digest: str | None = None


# --- pools ----------------------------------------------------------------------------------------------------------


class Pools(Request, tag="pool.list"):
    """→ [{poolid, comment, guests: [{vmid, type, node}], storages: [text]}]: those on which `user` holds Pool.Audit,
    with the guests that there are."""

    user: str


class PoolAdd(Request, tag="pool.add"):
    """→ null. Raises InvalidInput, Conflict, NotFound for a pool that it would be in."""

    user: str
    poolid: str
    comment: str = ""


class PoolChange(Request, tag="pool.change"):
    """Guests and storages come in, or leave with `delete`; `allow_move` takes guests out of the pool they are in.
    → null. Raises NotFound, Conflict, Forbidden for who may not give rights on a member."""

    user: str
    poolid: str
    comment: str | None = None
    vms: list[str] = []
    storage: list[str] = []
    delete: bool = False
    allow_move: bool = False


class PoolRemove(Request, tag="pool.remove"):
    """→ null. Raises NotFound, Conflict while it has members."""

    user: str
    poolid: str


# --- volumes, on the node that is asked -----------------------------------------------------------------------------


class VolumeList(Request, tag="volume.list"):
    """→ [{volid, content, format, size, used, made_s, guest?, parent?, notes?, protected?, kind?}]: by name, those that
    `user` may read. Raises NotFound, and Unavailable with the reason why the storage is not there."""

    user: str
    storage: str
    content: str = ""
    vmid: int | None = None


class VolumeShow(Request, tag="volume.show"):
    """→ one of them, with every field, `name`, all of its notes and its `path`. Raises what VolumeList does,
    InvalidInput, Forbidden."""

    user: str
    storage: str
    volume: str


class VolumeAllocate(Request, tag="volume.allocate"):
    """A new image of `size` bytes for a guest. → its id. Raises Conflict, InvalidInput, Unavailable."""

    user: str
    storage: str
    vmid: int
    size: int
    format: str = ""
    filename: str = ""


class VolumeChange(Request, tag="volume.change"):
    """A backup's notes, and whether it is protected; None leaves it. → null. Raises what VolumeShow does."""

    user: str
    storage: str
    volume: str
    notes: str | None = None
    protected: bool | None = None


class VolumeRemove(Request, tag="volume.remove"):
    """→ {upid} of the task that does it; null when it was done within `wait_s`. Raises Conflict for one that is in use,
    Forbidden, and what VolumeList does."""

    user: str
    storage: str
    volume: str
    wait_s: float = 0.0


# --- files from outside ---------------------------------------------------------------------------------------------


class UploadPlace(Request, tag="upload.place"):
    """→ the path of an empty file that the site may fill. `elsewhere`: it is for the storage of another node. Raises
    NotFound, Unavailable with the reason why the storage is not there, Busy."""

    user: str
    storage: str
    elsewhere: bool = False


class UploadPart(Request, tag="upload.part"):
    """Such a `file` holds the bytes from `offset` on of `total` that are called `name`. → how many are here; once
    all are, `file` holds them. A part that is not the next one is dropped. Raises InvalidInput, Unavailable."""

    user: str
    storage: str
    file: str
    name: str
    offset: int
    total: int


class UploadTake(Request, tag="upload.take"):
    """Take in what lies in such a file, `size` bytes from `start` on, or carry all of it to another `node` as it came.
    → {upid} of the task that does it. Raises InvalidInput."""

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


class LookAtAddress(Request, tag="storage.look-at-address"):
    """What a server of the web says of a file. → {filename, mimetype, size: bytes or null}. Raises InvalidInput, and
    Unavailable with the server's answer."""

    user: str
    url: str
    verify: bool = True


class Download(Request, tag="storage.download"):
    """Have this node fetch a file. → {upid} of the task that does it. `compression`: gz or bz2, to be unpacked. Raises
    InvalidInput, and NotFound and Unavailable for the storage."""

    user: str
    storage: str
    url: str
    content: str
    filename: str
    checksum: str = ""
    algorithm: str = ""
    compression: str = ""
    verify: bool = True
