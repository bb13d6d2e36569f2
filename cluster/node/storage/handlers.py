"""Handlers and permission checks for the storage definitions in `storage.cfg`, and for their status."""

from __future__ import annotations

import contextlib
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Protocol

from cluster.control import storage_requests as requests
from cluster.deadline import time_limit
from cluster.errors import Unavailable, wrong_field
from cluster.formats.paths import normal_path
from cluster.message import Message
from cluster.model import NodeState
from cluster.node.access import require
from cluster.node.access.directory import Directory, Draft
from cluster.node.access.rights import Rights
from cluster.node.dispatch import handles
from cluster.node.polling import until
from cluster.node.proposals import check_digest
from cluster.node.status.publisher import Publisher
from cluster.node.storage import drafts
from cluster.node.storage.listing import are_reported, rows
from cluster.node.storage.watch import StorageWatch
from cluster.replica.operations import digest_of
from cluster.storage import definition, restic_records
from cluster.storage.definition import PATH, REPOSITORY, Storage

VIEW = ("Datastore.Audit", "Datastore.AllocateSpace")  # either one lets a user see a storage
REVOKE_S = 5.0
_ALLOCATE = require.privilege("Datastore.Allocate", "/storage")


def may_view(rights: Rights, request: require.ForStorage) -> None:
    rights.demand(request.user, f"/storage/{request.storage}", *VIEW, one_is_enough=True)


class CephKeys(Protocol):
    """Provides the keys for storages on the Ceph cluster that Quire has deployed."""

    async def with_key(self, kind: str, name: str, settings: Mapping[str, str]) -> dict[str, str]: ...

    async def check_data_pool(self, storage: Storage, pool: str) -> None: ...

    async def follow_change(self, name: str) -> None: ...

    async def follow_removal(self, removed: Sequence[Storage]) -> None: ...


@dataclass(frozen=True)
class StorageHandlers:
    storages: StorageWatch
    publisher: Publisher
    directory: Directory
    rights: Rights
    ceph_keys: CephKeys

    @handles(requests.Storages, require.active_user)
    async def list_storages(self, request: requests.Storages) -> list[requests.StorageConfig]:
        return [self._config(each) for each in self._visible(request.user)]

    @handles(requests.StorageShow, require.on_storage("Datastore.Allocate"))
    async def show(self, request: requests.StorageShow) -> requests.StorageConfig:
        return self._config(self.storages.one(request.storage))

    @handles(requests.StorageStates, require.active_user)
    async def states(self, request: requests.StorageStates) -> list[requests.StorageStatus]:
        def nodes() -> list[NodeState]:
            known = self.publisher.state.nodes if self.publisher.state else ()
            return [each for each in known if request.node in ("", each.name)]

        visible = self._visible(request.user)
        if request.node:
            with contextlib.suppress(Unavailable):
                await until(
                    lambda: all(are_reported(visible, each) for each in nodes()), self.storages.settling_s(), ""
                )
        return rows(visible, nodes())

    @handles(requests.StorageHistory, may_view)
    async def history(self, request: requests.StorageHistory) -> list[dict[str, float]]:
        storage = self.storages.one(request.storage)
        return self.storages.history.rows(storage.name, request.frame, maximum=request.maximum)

    @handles(requests.StorageAdd, _ALLOCATE)
    async def add(self, request: requests.StorageAdd) -> None:
        if REPOSITORY in request.settings:
            self.rights.demand_root(request.user)  # the repository is reached with root's keys
            if not request.settings.get("password"):
                raise wrong_field("password", Message("is required with restic-repository"))
        settings = await self.ceph_keys.with_key(request.type, request.storage, request.settings)

        def edit(draft: Draft) -> None:
            drafts.add(draft, request.type, request.storage, settings, request.user)
            location = _location(request.settings)
            if location and all(_location(each.properties) != location for each in self.storages.all()):
                _forget_repository(draft, location)

        await self.directory.change(edit, user=request.user)
        await self.storages.settled(request.storage)

    @handles(requests.StorageChange, _ALLOCATE)
    async def change(self, request: requests.StorageChange) -> requests.StorageType:
        def edit(draft: Draft) -> None:
            _read(draft, request.digest)
            drafts.change(draft, request.storage, request.settings, request.delete, request.user)

        if data_pool := request.settings.get("data-pool"):
            await self.ceph_keys.check_data_pool(self.storages.one(request.storage), data_pool)
        await self.directory.change(edit, user=request.user)
        if data_pool:
            await self.ceph_keys.follow_change(request.storage)
        await self.storages.settled(request.storage)
        return {"type": self.storages.one(request.storage).kind}

    @handles(requests.StorageRemove, _ALLOCATE)
    async def remove(self, request: requests.StorageRemove) -> None:
        def edit(draft: Draft) -> None:
            _read(draft, request.digest)
            drafts.remove(draft, request.storage)

        removed = [each for each in self.storages.all() if each.name == request.storage]
        await self.directory.change(edit, user=request.user)
        if any(each.kind in ("rbd", "cephfs") for each in removed):
            with contextlib.suppress(TimeoutError):  # the key is then revoked in the background
                async with time_limit(REVOKE_S):
                    await self.ceph_keys.follow_removal(removed)

    def _config(self, storage: Storage) -> requests.StorageConfig:
        return {**definition.api_settings(storage), "digest": digest_of(self.directory.read(PATH) or b"")}

    def _visible(self, user: str) -> list[Storage]:
        return [each for each in self.storages.all() if self.rights.held(user, f"/storage/{each.name}").keys() & VIEW]


def _location(settings: Mapping[str, str]) -> str:
    return normal_path(settings.get(REPOSITORY, "").strip(" ")).rstrip("/")


def _forget_repository(draft: Draft, location: str) -> None:
    """A new storage may start a new repository where a removed storage had one."""
    for node in draft.tree.listing("nodes") or ():
        if node.is_dir:
            path = restic_records.path_of(node.name)
            draft.put(path, restic_records.updated(draft.tree.read(path), location, []))


def _read(draft: Draft, digest: str | None) -> bytes:
    data = draft.tree.read(PATH) or b""
    check_digest(data, digest)
    return data
