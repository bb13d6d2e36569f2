"""Records the keys that Quire creates for storages, and revokes those that nothing needs any more."""

from __future__ import annotations

import asyncio
import errno
import logging
import time
from collections.abc import Callable, Sequence
from typing import Any, TypeVar

import msgspec

from cluster import codec
from cluster.access.names import ROOT
from cluster.ceph.config import STORAGE_KEYS
from cluster.errors import QuireError
from cluster.node.access.directory import Directory, Draft
from cluster.node.ceph.client import CephClient, CephRefusal
from cluster.node.ceph.components.storage_users import guests_on
from cluster.node.guests.config.files import GuestFiles
from cluster.node.lifecycle import NodeService
from cluster.storage import definition, secrets
from cluster.storage.definition import Storage

T = TypeVar("T")

SWEEP_S = 300.0
GRACE_S = 3600.0  # a storage may be missing because it is being created, or after a mistake in storage.cfg

log = logging.getLogger(__name__)


class Issued(msgspec.Struct, omit_defaults=True):
    """`storages` have used the key. A guest that was started from one of them keeps using it."""

    storages: list[str]
    unused_since: float = 0.0
    attempts: int = 0


Keys = dict[str, Issued]  # by Ceph user


class StorageKeys(NodeService):
    def __init__(self, client: CephClient, directory: Directory, guests: GuestFiles) -> None:
        self._client, self._directory, self._guests = client, directory, guests

    async def claim(self, user: str, storage: str) -> None:
        """Call it before creating the key. One that exists without a record is the administrator's."""

        def claimed(keys: Keys) -> None:
            keys.setdefault(user, Issued([storage])).unused_since = 0.0

        if user in self._read() or await self._entry(user) is None:
            await self._change(claimed)

    async def sweep(self, removed: Sequence[Storage] = ()) -> None:
        """The keys of the storages that were just `removed` get no grace period. A later sweep retries a failure."""
        try:
            for user in await self._change(lambda keys: self._review(keys, removed)) if self._read() else ():
                await self._revoke(user, removed)
        except QuireError as error:
            log.warning("An unused Ceph key cannot be revoked yet: %s", error.message)

    async def watch(self) -> None:
        while True:
            await asyncio.sleep(SWEEP_S)
            try:
                await self.sweep()
            except Exception:  # it would stop the daemon on every node
                log.exception("Cannot review the keys of Ceph's storages.")

    def storages(self) -> set[str]:
        """Includes removed storages that guests still refer to."""
        return {name for each in self._read().values() for name in each.storages}

    async def grants(self, storage: str) -> set[str]:
        """The words in the OSD capabilities of the keys that the storage has used, such as `pool=vms`."""
        words: set[str] = set()
        for user, key in self._read().items():
            if storage in key.storages and (entry := await self._entry(user)):
                words.update(entry["caps"].get("osd", "").replace(",", " ").split())
        return words

    async def _revoke(self, user: str, removed: Sequence[Storage]) -> None:
        def confirmed(keys: Keys) -> bool:
            if is_due := user in self._review(keys, removed):
                keys[user].attempts += 1  # this write fails without quorum, when the store may be outdated
            return is_due

        exists = await self._entry(user) is not None
        if await self._change(confirmed):
            if exists:
                await self._client.command("auth rm", entity=f"client.{user}")
            await self._change(lambda keys: keys.pop(user, None))

    def _review(self, keys: Keys, removed: Sequence[Storage]) -> list[str]:
        """Updates the records, and returns the users whose keys are due."""
        defined, due = definition.storages(self._directory.read(definition.PATH) or b""), []
        for user, key in keys.items():
            current, former = _using(user, defined), _using(user, removed)
            key.storages = sorted({*key.storages, *current, *former})
            is_needed = bool(current or guests_on(key.storages, defined, self._guests))
            key.unused_since = 0.0 if is_needed else key.unused_since or time.time()
            if not is_needed and (former or time.time() - key.unused_since > GRACE_S):
                due.append(user)
        return due

    async def _entry(self, user: str) -> dict[str, Any] | None:
        try:
            (entry,) = await self._client.command("auth get", entity=f"client.{user}")
        except CephRefusal as refusal:
            if refusal.errno != errno.ENOENT:
                raise
            return None
        return dict(entry)

    async def _change(self, edit: Callable[[Keys], T]) -> T:
        def changed(draft: Draft) -> T:
            result = edit(keys := self._read())
            draft.put(STORAGE_KEYS, codec.to_json(keys) if keys else None)
            return result

        return await self._directory.change(changed, user=ROOT, door="node")

    def _read(self) -> Keys:
        try:
            return msgspec.json.decode(self._directory.read(STORAGE_KEYS) or b"{}", type=Keys)
        except msgspec.DecodeError:
            return {}


def _using(user: str, storages: Sequence[Storage]) -> list[str]:
    """Also those with a `monhost`, which may be another name for this cluster."""
    return [each.name for each in storages if secrets.ceph_user(each.properties) == user]
