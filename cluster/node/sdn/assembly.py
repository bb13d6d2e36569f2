"""Constructs the services and handlers for the cluster's SDN config."""

from __future__ import annotations

from collections.abc import Callable

from cluster.model import ClusterState
from cluster.node.access.assembly import Access
from cluster.node.guest_networks.reports import VnetReports
from cluster.node.lifecycle import NodeService
from cluster.node.options import Options
from cluster.node.sdn.access_handlers import BridgeAccessHandlers
from cluster.node.sdn.address_sync import AddressSync
from cluster.node.sdn.changes import SdnChanges
from cluster.node.sdn.environment import Environment
from cluster.node.sdn.handlers import SdnHandlers
from cluster.node.sdn.ipam_handlers import IpamHandlers
from cluster.node.sdn.rollout import Rollout
from cluster.node.store.api_store import ApiStore
from cluster.node.store.local_store import LocalStore
from cluster.node.tasks.task_runner import TaskRunner


class SdnConfig(NodeService):
    def __init__(
        self, options: Options, local_store: LocalStore, reports: VnetReports, state: Callable[[], ClusterState | None]
    ) -> None:
        self._store, self._state = ApiStore(local_store), state
        environment = Environment(self._store, reports, options.port)
        self._changes, self._rollout = SdnChanges(self._store, environment, reports), Rollout(reports, state)
        self.addresses = AddressSync(
            options.name, self._store, environment, lambda: local_store.is_open and local_store.replica.writable
        )
        local_store.committed.connect(lambda _changes, _whole: self.addresses.wake())
        local_store.phase_changed.connect(self.addresses.wake)

    async def watch(self) -> None:
        await self.addresses.watch()

    def handlers(self, tasks: TaskRunner, access: Access) -> list[object]:
        return [
            SdnHandlers(self._store, self._changes, self._rollout, tasks, access.rights),
            IpamHandlers(self._store, self._changes, access.rights),
            BridgeAccessHandlers(access.directory, self._state),
        ]
