"""Finds the paths that this node's storages and guests need, and supervises their mounts."""

from __future__ import annotations

from cluster.guests.config import GuestConfig
from cluster.guests.requirements import requirements
from cluster.node.guests.config.files import GuestFiles
from cluster.node.lifecycle import NodeService
from cluster.node.power.mounts import Mounts
from cluster.node.storage.watch import StorageWatch
from cluster.node.store.local_store import LocalStore
from cluster.storage.definition import Storage


class RequiredMounts(NodeService):
    def __init__(self, store: LocalStore, storages: StorageWatch, files: GuestFiles, *, has_systemd: bool) -> None:
        self._store, self._storage_watch, self._files = store, storages, files
        self._guest_paths, self._has_systemd = files.cached(self._scan_guest_paths), has_systemd

    async def watch(self) -> None:
        if self._has_systemd:
            await Mounts(self._paths, lambda: filter(None, (each.must_be_mounted for each in self._storages()))).watch()

    def _storages(self) -> list[Storage]:
        storages = self._storage_watch.enabled() if self._store.is_open else ()
        return [each for each in storages if each.path]

    def _paths(self) -> set[str]:
        of_guests = self._guest_paths() if self._store.is_open else ()
        return {*(each.path for each in self._storages()), *of_guests}

    def _scan_guest_paths(self) -> set[str]:
        files = self._files
        configs = (GuestConfig(main=files.settings(each)) for each in files.own_ids())
        return {path for config in configs for path in requirements(config).paths if not path.startswith("/dev/")}
