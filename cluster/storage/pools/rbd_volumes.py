"""What only RBD volumes need: fencing a failed node's clients, and unmapping devices that are no longer used."""

from __future__ import annotations

import contextlib
import json
import time
from collections.abc import Sequence

from cluster.formats.pool_names import pool_name
from cluster.storage.ceph.connection import binding, command, connected, translated_errors
from cluster.storage.ceph.devices import links_of
from cluster.storage.ceph.headers import header_of
from cluster.storage.definition import Storage
from cluster.storage.pools.pool import VIEW
from cluster.storage.pools.rbd import RbdPool
from cluster.storage.pools.volumes import PoolVolumes

CLIENTS = "quire.clients"  # an attribute of the image's header
BLOCKLIST_S = 365 * 86400.0
IDLE_S = 15.0


class RbdVolumes(PoolVolumes):
    def __init__(self, storage: Storage) -> None:
        self._rbd = RbdPool(storage)
        super().__init__(storage, self._rbd)

    def snapshot_sizes(self, name: str) -> dict[str, int]:
        return self._rbd.snapshot_sizes(self._existing(name).name)

    def note_clients(self, name: str) -> bool:
        """Record who has the image open. Returns whether any client has.

        Ceph forgets a frozen client after 30 s, unless it has written."""
        own = self._existing(name).name
        if clients := self._rbd.watchers(own):
            with self._rbd.opened_pool() as pool, self._rbd.opened(own) as image:
                pool.set_xattr(header_of(image.id()), CLIENTS, json.dumps(clients).encode())
        return bool(clients)

    def fence(self, name: str) -> Sequence[str]:
        """Blocklist every client of the image, and return their addresses. None of them can write afterwards."""
        own = self._existing(name).name
        self._rbd.detach(own)
        clients = set(self._rbd.watchers(own))
        with self._rbd.opened_pool() as pool, self._rbd.opened(own) as image:
            clients |= {address for _, _, address in (image.list_lockers() or {}).get("lockers", ())}
            with contextlib.suppress(binding("rados").NoData):
                clients |= set(json.loads(pool.get_xattr(header_of(image.id()), CLIENTS)))
        for address in clients:
            command(self._storage, "osd blocklist", blocklistop="add", addr=address, expire=BLOCKLIST_S)
        with translated_errors():
            connected(self._storage).wait_for_latest_osdmap()
        return sorted(clients)

    def release_idle(self, busy: Sequence[int]) -> None:
        """Unmap the devices that are not open, except those of the `busy` guests and those just requested."""
        for link in links_of(self._storage).glob("[!.]*"):
            volume = pool_name(link.name.removeprefix(VIEW))
            with contextlib.suppress(FileNotFoundError):
                if (volume is None or volume.guest not in busy) and link.lstat().st_mtime < time.time() - IDLE_S:
                    self._rbd.detach(link.name)
