"""Constructs the services for Ceph."""

from __future__ import annotations

import time
from collections.abc import Callable

from cluster.alerts.condition import Condition
from cluster.node.access.assembly import Access
from cluster.node.ceph.approval import PAUSE_S, StopApproval
from cluster.node.ceph.client import CephClient
from cluster.node.ceph.components.configuration import Configuration
from cluster.node.ceph.components.context import Context
from cluster.node.ceph.components.control import DaemonControl
from cluster.node.ceph.components.file_systems import FileSystems
from cluster.node.ceph.components.monitors import Monitors
from cluster.node.ceph.components.osds import Osds
from cluster.node.ceph.components.pools import Pools
from cluster.node.ceph.components.removal import Removal
from cluster.node.ceph.components.services import Services
from cluster.node.ceph.components.storages import CephStorages
from cluster.node.ceph.former_osds import FormerOsds
from cluster.node.ceph.guarded_client import GuardedClient
from cluster.node.ceph.host.interface import CephHost
from cluster.node.ceph.lock import CephLock
from cluster.node.ceph.lockout import CephLockout
from cluster.node.ceph.records import Records
from cluster.node.ceph.recovery import Recovery
from cluster.node.ceph.waiting import POLL_S, Waiting
from cluster.node.ceph.watch import CephWatch
from cluster.node.guests.config.files import GuestFiles
from cluster.node.lifecycle import NodeService
from cluster.node.options import Options
from cluster.node.status.publisher import Publisher
from cluster.node.storage.watch import StorageWatch
from cluster.node.store.api_store import ApiStore
from cluster.node.store.local_store import LocalStore

SIMULATED_PAUSE_S = 0.02  # the simulation's answers are never outdated


class Ceph:
    def __init__(
        self,
        options: Options,
        host: CephHost,
        client: CephClient,
        store: LocalStore,
        publisher: Publisher,
        access: Access,
        storages: StorageWatch,
        guest_files: GuestFiles,
        lockout: CephLockout,
    ) -> None:
        self.host, self.client, self.lockout = host, GuardedClient(client, lockout.reason), lockout
        self.has_quorum: Callable[[], bool] = lambda: store.is_open and store.replica.writable
        self.watch = CephWatch(options, store, host, self.client, storages, publisher)
        self.storages = CephStorages(self.client, access.directory, guest_files, access.rights)
        self.pools = Pools(self.client, self.storages)
        self.file_systems = FileSystems(self.client, self.pools, self.storages)
        self._build_steps(options, ApiStore(store), publisher)
        self._build_recovery(store)

    def in_start_order(self) -> list[NodeService]:
        return [_Connection(self.client), self.lock, self.watch, self.recovery, self.storages.keys]

    def conditions(self) -> list[Condition]:
        return [*self.watch.conditions(), *self.recovery.conditions()]

    def _build_steps(self, options: Options, store: ApiStore, publisher: Publisher) -> None:
        self.lock = CephLock(options.name, store, time.time, self.lockout.reason)
        self.approval = StopApproval(self.client, self.lock, SIMULATED_PAUSE_S if options.simulates_ceph else PAUSE_S)
        self.wait = Waiting(self.host, self.client, SIMULATED_PAUSE_S if options.simulates_ceph else POLL_S)
        self.context = context = Context(
            options.name, store, self.host, self.client, self.lock, self.approval, Records(store), self.wait
        )
        self.configuration = Configuration(context, options.address, options.ceph_marker, publisher.current)
        self.services = Services(context, self.configuration)
        self.monitors = Monitors(context, self.configuration, self.services)
        self.osds = Osds(context, self.configuration)
        self.former_osds = FormerOsds(context)
        self.control = DaemonControl(context, options.state_dir / "ceph-restarts")
        self.removal = Removal(context, self.configuration, self.monitors, self.services, self.osds)
        context.changed.connect(self.watch.refresh_soon)

    def _build_recovery(self, store: LocalStore) -> None:
        service = self.services.recover
        self.recovery = Recovery(
            self.context,
            self.configuration,
            self.control,
            {"mon": self.monitors.recover, "mgr": service, "mds": service, "osd": self.osds.recover},
            has_quorum=self.has_quorum,
            latest=self.watch.peek,
        )
        self.watch.polled.connect(self.recovery.maps_changed)
        self.context.changed.connect(self.recovery.step_ended)
        store.phase_changed.connect(self.recovery.store_changed)
        store.committed.connect(lambda _changes, _whole: self.recovery.store_changed())
        store.committed.connect(lambda _changes, _whole: self.lock.committed())


class _Connection(NodeService):
    def __init__(self, client: CephClient) -> None:
        self._client = client

    async def close(self) -> None:
        await self._client.close()
