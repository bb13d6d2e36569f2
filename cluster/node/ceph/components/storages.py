"""The storages on the deployed Ceph cluster. They have no `monhost`, and each has its own restricted key."""

from __future__ import annotations

import errno
import re
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property, lru_cache

from cluster.ceph import config, safety
from cluster.errors import Conflict, wrong_field
from cluster.message import Message, listed
from cluster.node.access.directory import Directory, Draft
from cluster.node.access.rights import Rights
from cluster.node.ceph.client import CephClient, CephRefusal
from cluster.node.ceph.components.storage_keys import StorageKeys
from cluster.node.ceph.components.storage_users import guests_on
from cluster.node.ceph.host.interface import Log
from cluster.node.guests.config.files import GuestFiles
from cluster.node.storage import drafts
from cluster.node.tasks.guest_names import guest_name
from cluster.replica.tree import Tree
from cluster.storage import definition, edits, secrets
from cluster.storage.ceph import usage
from cluster.storage.definition import Storage

NAMED_MAX = 10
_OWNER = re.compile(r"(?:^|/)(?:vm|base)-([0-9]{3,9})-")
_LOCATION = ("pool", "data-pool", "fs-name")


def user_of(storage: str) -> str:
    return f"quire.{storage}"


@dataclass(frozen=True)
class CephStorages:
    client: CephClient
    directory: Directory
    guests: GuestFiles
    rights: Rights

    @cached_property
    def keys(self) -> StorageKeys:
        return StorageKeys(self.client, self.directory, self.guests)

    @property
    def tree(self) -> Tree:
        return self.directory.draft().tree

    def all(self) -> list[Storage]:
        """Including those that name the cluster's monitors as if it were external."""
        monitors, defined = config.mon_host(self.tree), definition.storages(self._config())
        return [each for each in defined if usage.is_on_cluster(each.kind, each.properties, monitors)]

    def on_pool(self, pool: str) -> list[Storage]:
        return [each for each in self.all() if each.kind == "rbd" and pool in _pools(each.properties)]

    def on_file_system(self, name: str, default: str) -> list[Storage]:
        return [
            each for each in self.all() if each.kind == "cephfs" and each.properties.get("fs-name", default) == name
        ]

    def check_new(self, name: str) -> None:
        """Raises InvalidInput, Conflict."""
        edits.added(self._config(), "rbd", name, {})

    async def add(self, kind: str, name: str, settings: Mapping[str, str], user: str) -> None:
        """Does nothing if that storage exists. Raises Conflict if another one has the name."""
        for each in self.all():
            is_same = all(each.properties.get(key) == settings.get(key) for key in _LOCATION)
            if (each.name, each.kind) == (name, kind) and is_same:
                return
        complete = await self.with_key(kind, name, settings)
        await self.directory.change(lambda draft: drafts.add(draft, kind, name, complete, user), user=user)

    async def with_key(self, kind: str, name: str, settings: Mapping[str, str]) -> dict[str, str]:
        """The settings of a new storage. One on the deployed cluster gets a key, unless it has a user or a key."""
        if not self._needs_key(kind, settings):
            return dict(settings)
        settings = {key: value for key, value in settings.items() if value}
        defined = definition.storages(edits.added(self._config(), kind, name, settings))
        key = await self._authorize(next(each for each in defined if each.name == name))
        return {**settings, "username": user_of(name), secrets.KEYRING: key}

    async def check_location(self, kind: str, settings: Mapping[str, str]) -> None:
        """Raises InvalidInput if a new storage on the deployed cluster names a missing pool or file system."""
        if not self._is_own(kind, settings):
            return
        if kind == "rbd":
            await self._check_pools({"pool": settings.get("pool") or "rbd", "data-pool": settings.get("data-pool", "")})
        elif not any(settings.get("fs-name", "") in ("", each["name"]) for each in await self.client.command("fs ls")):
            raise wrong_field("fs-name", Message("must be an existing Ceph file system"))

    async def check_data_pool(self, storage: Storage, pool: str) -> None:
        """Before a change. Raises InvalidInput."""
        is_own = storage.kind == "rbd" and self._is_own(storage.kind, storage.properties)
        if is_own and pool != storage.properties.get("data-pool"):
            await self._check_pools({"data-pool": pool})

    async def _check_pools(self, settings: Mapping[str, str]) -> None:
        existing = {each["pool_name"] for each in (await self.client.command("osd dump"))["pools"]}
        for key, pool in settings.items():
            if pool and pool not in existing:
                raise wrong_field(key, Message("must be an existing Ceph pool"))

    def _is_own(self, kind: str, settings: Mapping[str, str]) -> bool:
        return config.is_deployed(self.tree) and usage.is_on_cluster(kind, settings, config.mon_host(self.tree))

    def _needs_key(self, kind: str, settings: Mapping[str, str]) -> bool:
        has_login = any(map(settings.get, ("monhost", secrets.KEYRING))) or secrets.ceph_user(settings) != "admin"
        return not has_login and self._is_own(kind, settings)

    async def follow_change(self, name: str) -> None:
        """Lets the storage's key use its new data pool."""
        for each in self.all() if config.is_deployed(self.tree) else ():
            if (each.name, each.properties.get("username")) == (name, user_of(name)):
                await self._authorize(each)

    async def _authorize(self, storage: Storage) -> str:
        """Returns the storage's key. An existing key also keeps its pools, because images may still use them."""
        entity = f"client.{user_of(storage.name)}"
        caps = _capabilities(storage)
        if storage.properties.get("namespace"):  # a pool's first image would need a write outside the namespace
            for pool in _pools(storage.properties):
                await self.client.init_rbd_pool(pool)
        await self.keys.claim(user_of(storage.name), storage.name)
        try:
            (entry,) = await self.client.command("auth get-or-create", entity=entity, caps=_flat(caps))
        except CephRefusal as refusal:
            if refusal.errno != errno.EINVAL:
                raise
            (entry,) = await self.client.command("auth get", entity=entity)
            for service, grants in entry["caps"].items():
                caps[service] = list(dict.fromkeys([*grants.split(", "), *caps.get(service, ())]))
            await self.client.command("auth caps", entity=entity, caps=_flat(caps))
        return str(entry["key"])

    async def remove(self, storages: Iterable[Storage], user: str, log: Log) -> None:
        for storage in storages:

            def edit(draft: Draft, name: str = storage.name) -> None:
                drafts.remove(draft, name)

            await self.directory.change(edit, user=user)
            log(f"removed storage {storage.name}")
            await self.keys.sweep([storage])

    def check_unused(self, user: str) -> None:
        """Raises Conflict if a guest or a storage refers to the cluster. Reads only the store."""
        own = {each.name for each in self.all()}
        self._check_no_guests("Ceph", own | self._removed(), user, ())
        safety.refuse(safety.storage_obstacle(sorted(own)))

    async def check_removed(self, kind: str, name: str, user: str) -> None:
        """Raises Conflict if a guest refers to a removed storage on this pool or file system, as its key shows."""
        targets = {f"pool={name}"} if kind == "rbd" else {f"data={name}", "data=*"}
        for storage in sorted(self._removed()):
            if targets & await self.keys.grants(storage):
                self._check_no_guests(name, [storage], user, ())

    def check_no_guests(self, name: str, storages: Sequence[Storage], user: str, images: Sequence[str] = ()) -> None:
        """Raises Conflict if a guest refers to one of the storages, or owns one of the images."""
        self._check_no_guests(name, [each.name for each in storages], user, images)

    def _check_no_guests(self, name: str, storages: Iterable[str], user: str, images: Sequence[str]) -> None:
        ids = {int(found[1]) for each in images if (found := _OWNER.search(each))} & self.guests.ids().keys()
        ids |= guests_on(storages, definition.storages(self._config()), self.guests)
        self._refuse_for(name, ids, user)

    def prefixes(self, storage: str) -> tuple[str, ...]:
        return _prefixes(storage, self._config())

    def _refuse_for(self, name: str, ids: set[int], user: str) -> None:
        if ids:
            guests = self._named(sorted(ids), user)
            raise Conflict(
                Message("{name} has volumes of {guests}. Move or delete them first.", name=name, guests=guests)
            )

    def describe_guest(self, vmid: int) -> str:
        return f"{name} ({vmid})" if (name := guest_name(self.tree, vmid)) else str(vmid)

    def _named(self, ids: Sequence[int], user: str) -> str:
        visible = [each for each in ids if self.rights.may(user, f"/vms/{each}", "VM.Audit")][:NAMED_MAX]
        names = list(map(self.describe_guest, visible))
        if not names:
            return Message("one or more guests")
        return listed(names + [""] * (len(ids) - len(names)), len(names))

    def _removed(self) -> set[str]:
        return self.keys.storages() - {each.name for each in definition.storages(self._config())}

    def _config(self) -> bytes:
        return self.directory.read(definition.PATH) or b""


def has_storage(name: str, storages: Sequence[Storage]) -> Conflict:
    names = listed([each.name for each in storages], NAMED_MAX)
    return Conflict(Message("{name} is used by the storage {names}. Remove the storage first.", name=name, names=names))


@lru_cache(maxsize=64)  # the failure simulator needs them for every guest
def _prefixes(storage: str, storage_cfg: bytes) -> tuple[str, ...]:
    return usage.prefixes(storage, definition.storages(storage_cfg))


def _pools(settings: Mapping[str, str]) -> list[str]:
    return [*filter(None, (settings.get("pool", "rbd"), settings.get("data-pool")))]


def _capabilities(storage: Storage) -> dict[str, list[str]]:
    if storage.kind == "rbd":
        scope = f" namespace={namespace}" if (namespace := storage.properties.get("namespace")) else ""
        grants = [f"profile rbd pool={each}{scope}" for each in _pools(storage.properties)]
        return {"mon": ["profile rbd"], "osd": grants, "mgr": grants}
    name = storage.properties.get("fs-name")
    only = f" fsname={name}" if name else ""
    return {"mon": [f"allow r{only}"], "mds": [f"allow rw{only}"], "osd": [f"allow rw tag cephfs data={name or '*'}"]}


def _flat(caps: Mapping[str, list[str]]) -> list[str]:
    return [word for service, grants in caps.items() for word in (service, ", ".join(grants))]
