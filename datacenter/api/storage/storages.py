"""/storage: which storages there are; and how each node has them. What lies on them is `volumes.py`, pools `pools.py`.

Sizes are those last measured by each node.
"""

from __future__ import annotations

from typing import Any, Literal

from msgspec import UNSET, UnsetType

from cluster.control import storage_requests as requests
from cluster.control.access_requests import flag
from cluster.control.storage_requests import (
    StorageAdd,
    StorageChange,
    StorageConfig,
    StorageRemove,
    Storages,
    StorageShow,
    StorageStates,
)
from cluster.errors import InvalidInput, NotFound
from datacenter import gateway
from datacenter.api.call import Call
from datacenter.api.endpoint import Endpoint, OpenRow, Parameters, Row
from datacenter.api.parameter_tables import parameters, texts
from datacenter.api.parameters import HEADLINE
from datacenter.api.pass_through import asks, listed
from datacenter.api.permission import ROOT, SIGNED_IN, perm, permitted
from datacenter.api.types import Digest, Filter, Flag, NameList, NodeName, StorageId, Text, TextList, WordList

# Every setting of every type that clients know; which of them a storage has is for the daemon to say.
_TEXTS = (
    "authsupported", "base", "blocksize", "bwlimit", "comstar_hg", "comstar_tg", "data-pool",
    "datastore", "domain", "encryption-key", "export", "fingerprint", "format", "fs-name", "is_mountpoint",
    "iscsiprovider", "keyring", "lio_tpg", "master-pubkey", "mountpoint", "namespace", "options", "password",
    "path", "pool", "portal", "preallocation", "prune-backups", "saferemove-stepsize", "saferemove_throughput",
    "server", "share", "smbversion", "subdir", "target", "thinpool", "username", "vgname", "zfs-base-path",
    "restic-repository", "secret-key",
)  # fmt: skip
_TRUTHS = (
    "create-base-path", "create-subdirs", "disable", "fuse", "krbd", "mkdir", "nocow", "nowritecache", "saferemove",
    "shared", "skip-cert-verification", "snapshot-as-volume-chain", "sparse", "tagged_only",
)  # fmt: skip
_NUMBERS = ("max-protected-backups", "maxfiles", "port")
_VIEW = ("Datastore.Audit", "Datastore.AllocateSpace")
_LISTS = {"content": WordList, "nodes": NameList, "content-dirs": TextList, "monhost": TextList}
_CHANGE_S = 30.0  # includes the first measurement
_PROPERTY_LISTS = ("bwlimit", "content-dirs", "prune-backups")
SETTINGS: dict[str, Any] = {
    **dict.fromkeys(_TEXTS, Text), **dict.fromkeys(_TRUTHS, bool), **dict.fromkeys(_NUMBERS, int), **_LISTS,
}  # fmt: skip


class StorageListParameters(Parameters, kw_only=True):
    type: Filter | None = None


class StorageParameters(Parameters, kw_only=True):
    storage: StorageId


class RemovedStorage(StorageParameters, kw_only=True):
    digest: Digest | None = None


NewStorage = parameters("NewStorage", StorageParameters, {"type*": Filter, **SETTINGS})
ChangedStorage = parameters("ChangedStorage", StorageParameters, {"delete": WordList, "digest": Digest, **SETTINGS})


class NodeStorageParameters(Parameters, kw_only=True):
    node: NodeName
    storage: StorageId | None = None
    content: WordList | None = None
    enabled: bool = False
    target: NodeName | None = None
    format: bool = False


class OneNodeStorage(Parameters, kw_only=True):
    node: NodeName
    storage: StorageId


class StorageRow(OpenRow):
    """A storage definition, including all additional properties of its type."""

    storage: str
    type: str


class MadeStorage(Row):
    storage: str
    type: str


class StorageStatus(Row, kw_only=True):
    """The storage status. Sizes are in bytes. While the storage is inactive, sizes are 0, `reason` contains the cause
    and `since` the time it became inactive. `metadata_used_fraction` is that of a thin pool, `health` the state of a
    pool that is not healthy, and `full_in_days` a forecast from the last week."""

    type: str
    content: str
    enabled: Flag
    active: Flag
    shared: Flag
    total: int
    used: int
    avail: int
    reason: str | UnsetType = UNSET
    since: float | UnsetType = UNSET
    metadata_used_fraction: float | UnsetType = UNSET
    health: str | UnsetType = UNSET
    full_in_days: int | UnsetType = UNSET


class NodeStorage(StorageStatus, kw_only=True):
    """`format` is the deprecated form of `formats`: the supported formats as keys, and then the default."""

    storage: str
    used_fraction: float | UnsetType = UNSET
    formats: requests.ImageFormats | UnsetType = UNSET
    format: list[dict[str, int] | str] | UnsetType = UNSET


class ResourceStorage(Row, kw_only=True):
    id: str
    type: Literal["storage"]
    storage: str
    node: str
    plugintype: str
    content: str
    shared: Flag
    status: Literal["available", "unknown"]
    disk: int | UnsetType = UNSET
    maxdisk: int | UnsetType = UNSET
    avail: int | UnsetType = UNSET
    reason: str | UnsetType = UNSET
    since: float | UnsetType = UNSET
    metadata_used_fraction: float | UnsetType = UNSET
    health: str | UnsetType = UNSET
    full_in_days: int | UnsetType = UNSET


async def storages(call: Call, asked: StorageListParameters) -> list[StorageConfig]:
    return [each for each in await gateway.call(Storages(call.user)) if asked.type in (None, each["type"])]


async def add(call: Call, asked: Any) -> MadeStorage:
    await gateway.call(StorageAdd(call.user, asked.storage, asked.type, settings_in(asked)), _CHANGE_S)
    return MadeStorage(storage=asked.storage, type=asked.type)


async def change(call: Call, asked: Any) -> MadeStorage:
    settings, delete = settings_in(asked), listed(asked.delete or "")
    emptied = texts(asked, SETTINGS).keys() - settings.keys() - set(delete)
    settings |= {"content": "none"} if "content" in emptied else {}
    delete += sorted(emptied - {"content"})
    response = await gateway.call(StorageChange(call.user, asked.storage, settings, delete, asked.digest), _CHANGE_S)
    return MadeStorage(storage=asked.storage, type=response["type"])


def settings_in(asked: Any) -> dict[str, str]:
    """In the spelling of the file, without the empty lists."""
    given = texts(asked, SETTINGS)
    given |= {key: ",".join(listed(given[key])) for key in _LISTS if key in given}
    return {key: text for key, text in given.items() if text or key not in (*_LISTS, *_PROPERTY_LISTS)}


async def node_storages(call: Call, asked: NodeStorageParameters) -> list[NodeStorage]:
    wanted = set(listed(asked.content or ""))
    there = {each["storage"] for each in await _states(call, asked.target) if each["here"] and each["shared"]}
    found = [
        each
        for each in await _states(call, asked.node)
        if each["here"] and asked.storage in (None, each["storage"])
        if not wanted or (each["enabled"] and wanted & set(each["content"].split(",")))
    ]
    # A caller without access gets an empty list, whether or not the storage exists.
    if asked.storage and not found and await permitted(call, perm(f"/storage/{asked.storage}", *_VIEW, any=True)):
        raise InvalidInput(HEADLINE, fields={"storage": "No such storage."})
    return [
        _node_row(each, asked.format)
        for each in found
        if (each["enabled"] or not asked.enabled) and (asked.target in (None, asked.node) or each["storage"] in there)
    ]


async def status(call: Call, asked: OneNodeStorage) -> StorageStatus:
    for each in await _states(call, asked.node):
        if each["here"] and each["storage"] == asked.storage:
            return StorageStatus(**_figures(each))
    raise NotFound(
        f"storage '{asked.storage}' does not exist on node '{asked.node}'", fields={"storage": "No such storage."}
    )


async def resource_storages(call: Call) -> list[ResourceStorage]:
    """A row per storage and node."""
    return [
        ResourceStorage(
            id=f"storage/{each['node']}/{each['storage']}", type="storage", storage=each["storage"], node=each["node"],
            plugintype=each["type"], content=each["content"], shared=flag(each["shared"]),
            status="available" if each["active"] else "unknown",
            disk=each["used"] if each["active"] else UNSET, maxdisk=each["total"] if each["active"] else UNSET,
            avail=each["avail"] if each["active"] else UNSET,
            **_trouble(each),
        )
        for each in await _states(call)
        if each["here"]
    ]  # fmt: skip


async def _states(call: Call, node: str | None = None) -> list[requests.StorageStatus]:
    return await gateway.call(StorageStates(call.user, node or ""))


def _node_row(state: requests.StorageStatus, with_formats: bool) -> NodeStorage:
    formats = state.get("formats") if with_formats else None
    return NodeStorage(
        storage=state["storage"],
        used_fraction=state["used"] / state["total"] if state["total"] else UNSET,
        formats=formats or UNSET,
        format=[dict.fromkeys(formats["supported"], 1), formats["default"]] if formats else UNSET,
        **_figures(state),
    )


def _figures(state: requests.StorageStatus) -> dict[str, Any]:
    return {
        **{name: value for name, value in state.items() if name in ("type", "content", "total", "used", "avail")},
        **{name: flag(state.get(name)) for name in ("enabled", "active", "shared")},
        **_trouble(state),
    }


def _trouble(state: requests.StorageStatus) -> dict[str, Any]:
    """Quire's own, beside the fields that clients know."""
    if state["active"]:
        names = {"metadata": "metadata_used_fraction", "health": "health", "full_in_days": "full_in_days"}
        return {names[key]: value for key, value in state.items() if key in names}
    return {"reason": state["reason"], **({"since": state["since_s"]} if state["since_s"] else {})}


ALLOCATE = perm("/storage", "Datastore.Allocate")
SEES = perm("/storage/{storage}", *_VIEW, any=True)
_ONE = "/storage/{storage}"


class RepositoryParameters(OneNodeStorage, kw_only=True):
    """With `keep`, the earlier repositories stay accepted, for disks that are used in rotation."""

    keep: bool = False


REPOSITORY_TIMEOUT_S = 120.0
ENDPOINTS: tuple[Endpoint, ...] = (
    Endpoint(
        "GET", "/storage", "List the storage definitions.", storages, SIGNED_IN, StorageListParameters,
        list[StorageRow],
    ),
    Endpoint("POST", "/storage", "Add a storage.", add, ALLOCATE, NewStorage, MadeStorage),
    Endpoint(
        "GET", _ONE, "Get the configuration of a storage.", asks(StorageShow), perm(_ONE, "Datastore.Allocate"),
        StorageParameters, StorageRow,
    ),
    Endpoint("PUT", _ONE, "Update the configuration of a storage.", change, ALLOCATE, ChangedStorage, MadeStorage),
    Endpoint(
        "DELETE", _ONE, "Delete a storage definition. The data on the storage is kept.", asks(StorageRemove), ALLOCATE,
        RemovedStorage,
    ),
    Endpoint(
        "GET", "/nodes/{node}/storage", "List the storages on a node and their usage.", node_storages, SIGNED_IN,
        NodeStorageParameters, list[NodeStorage],
    ),
    Endpoint(
        "GET", "/nodes/{node}/storage/{storage}/status", "Get the status and usage of a storage.", status, SEES,
        OneNodeStorage, StorageStatus,
    ),
    Endpoint(
        "POST", "/nodes/{node}/storage/{storage}/repository",
        "Accept the current restic repository of a storage, or create a missing one.",
        asks(requests.AcceptRepository, REPOSITORY_TIMEOUT_S), ROOT, RepositoryParameters, str, on_node=True,
    ),
)  # fmt: skip
