"""Sends commands to Ceph through the storage worker, so that librados never blocks the daemon."""

from __future__ import annotations

import base64
import os
from collections.abc import Callable
from typing import Any

from cluster.ceph import config, placement
from cluster.ceph.locating import located
from cluster.ceph.maps import Maps
from cluster.errors import Unavailable
from cluster.formats import ceph_conf
from cluster.message import Message
from cluster.node.ceph.client import CephRefusal
from cluster.node.options import Options
from cluster.node.store.local_store import LocalStore
from cluster.process.base import TimedOut
from cluster.process.pool import ProcessPool
from cluster.storage import secrets, worker_calls
from cluster.storage.definition import Storage

CALL_S, WORKERS_MAX = 28.0, 4  # the worker's own timeouts are shorter


class RadosCommands:
    """`access` returns a storage with the current monitors and key."""

    def __init__(self, access: Callable[[], Storage]) -> None:
        self._access, self._workers = access, ProcessPool(WORKERS_MAX)

    async def command(self, prefix: str, given: bytes = b"", /, **arguments: object) -> Any:
        request = {**{name: value for name, value in arguments.items() if value is not None}, "prefix": prefix}
        return await self._call("command", prefix, request=request, data=base64.b64encode(given).decode())

    async def close(self) -> None:
        await self._workers.close()

    async def _call(self, call: str, label: str, **given: object) -> Any:
        """Errors have only the label, because arguments may be secret."""
        try:
            request = {"call": call, "given": given}
            response = await worker_calls.ask(self._workers, self._access(), "ceph_admin", request, CALL_S)
        except TimedOut:
            raise Unavailable(Message("Ceph is not responding. Check its monitors and OSDs.")) from None
        if "refusal" in response:
            text, number = response["refusal"]
            reason = text or os.strerror(number)
            raise CephRefusal(Message("Ceph refused '{command}': {reason}", command=label, reason=reason), number)
        return response["result"]


class RadosClient(RadosCommands):
    """The `CephClient` of a real cluster. It reads only this node's copy of the store, so it needs no quorum."""

    def __init__(self, options: Options, store: LocalStore) -> None:
        super().__init__(self._as_administrator)
        self._store, self._runtime = store, options.storage_runtime / ".ceph-admin"

    async def maps(self) -> Maps:
        from cluster.node.ceph.reading import read_maps

        return located(await read_maps(self.command), placement.all_entries(self._store.tree))

    async def images(self, pool: str, data_pool: int | None = None) -> list[str]:
        return list(await self._call("images", "rbd ls", pool=pool, data_pool=data_pool))

    async def has_objects(self, pool: str) -> bool:
        return bool(await self._call("has_objects", "rados ls", pool=pool))

    async def sessions(self, server: str) -> list[dict[str, Any]]:
        return list(await self._call("sessions", "session ls", server=server))

    async def init_rbd_pool(self, pool: str) -> None:
        await self._call("init_rbd_pool", "rbd pool init", pool=pool)

    async def crush_text(self) -> str:
        return str(await self._call("crush_text", "osd getcrushmap"))

    def _as_administrator(self) -> Storage:
        paths = (ceph_conf.PATH, ceph_conf.DEPLOYMENT_PATH)
        if not self._store.is_open or all(self._store.tree.read(each) is None for each in paths):
            raise Unavailable(config.NOT_INITIALIZED)
        storage = secrets.with_secrets(
            Storage("admin", "rbd", "", (), (), shared=True, disabled=False, properties={}),
            lambda path: self._store.tree.read(path if path in paths else config.ADMIN_KEYRING),
            str(self._runtime),
        )
        if not storage.properties["monhost"]:
            raise Unavailable(Message("Ceph has no monitors. Create one first."))
        return storage
