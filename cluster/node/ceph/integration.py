"""Connects Ceph to the services for guests, maintenance and the host's shutdown."""

from __future__ import annotations

from collections.abc import Callable

from cluster.availability.files import Files
from cluster.model import ClusterState
from cluster.node.ceph.assembly import Ceph
from cluster.node.ceph.downtime.service import CephDowntime
from cluster.node.ceph.guest_storage import GuestStorage
from cluster.node.ceph.memory import CephMemory
from cluster.node.guests.assembly import Guests
from cluster.node.host.system import System
from cluster.node.options import Options
from cluster.node.power.shutdown import HostShutdown
from cluster.node.store.local_store import LocalStore


class CephIntegration:
    def __init__(
        self,
        options: Options,
        store: LocalStore,
        state: Callable[[], ClusterState | None],
        ceph: Ceph,
        guests: Guests,
        ha: Files,
        shutdown: HostShutdown,
        system: System,
    ) -> None:
        self.downtime = CephDowntime(ceph.context, store, ha, system.boot_id, shutdown.has_begun)
        guests.migration.maintenance.changed.connect(self.downtime.on_maintenance)
        shutdown.began.connect(self.downtime.on_shutdown)
        self.storage = GuestStorage(ceph, guests.files, state)
        guests.boot.outages.append(self.storage.outage)
        shutdown.shared_storages.append(self.storage)
        self.memory = CephMemory(options, store, ceph.client)
        self.memory.measured.connect(guests.migration.planning.surveyor.reserve_memory)
