"""Constructs the services for updates."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from functools import partial

from cluster.control.pinned import probe_fingerprint
from cluster.errors import PeerError
from cluster.model import ClusterState
from cluster.node.access.rights import Rights
from cluster.node.guests.assembly import Guests
from cluster.node.host.system import System
from cluster.node.options import Options
from cluster.node.peer_lines import OpenLine
from cluster.node.storage.watch import StorageWatch
from cluster.node.store.api_store import ApiStore
from cluster.node.store.local_store import LocalStore
from cluster.node.tasks.task_runner import TaskRunner
from cluster.node.updates.ceph import CephUpdate
from cluster.node.updates.driver import UpdateDriver
from cluster.node.updates.local import LocalUpdates
from cluster.node.updates.record import Record
from cluster.node.updates.releases.local import LocalRelease
from cluster.node.updates.steps import Steps


class Updates:
    def __init__(
        self,
        options: Options,
        system: System,
        store: LocalStore,
        state: Callable[[], ClusterState | None],
        guests: Guests,
        storages: StorageWatch,
        tasks: TaskRunner,
        rights: Rights,
        open_line: OpenLine,
        is_shutting_down: Callable[[], bool],
        ceph: CephUpdate,
    ) -> None:
        self.record = Record(ApiStore(store))
        self.release = LocalRelease(system, open_line)
        self.local = LocalUpdates(options.name, system, tasks, guests.migration.maintenance, self.release, ceph)
        steps = Steps(
            system, self.local, self.record, state, guests, storages, tasks, partial(_is_serving, options), ceph
        )
        self.driver = UpdateDriver(options.name, store, steps, rights, is_shutting_down)


async def _is_serving(options: Options) -> bool:
    try:
        return bool(await asyncio.to_thread(probe_fingerprint, options.address, options.port))
    except PeerError:
        return False
