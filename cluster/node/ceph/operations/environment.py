"""The services of a node that Ceph's operations use."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from dataclasses import dataclass

from cluster.model import ClusterState
from cluster.network.probes.usage import Usage
from cluster.node.ceph.assembly import Ceph
from cluster.node.options import Options
from cluster.node.peer_lines import OpenLine
from cluster.node.status.publisher import Publisher
from cluster.node.storage.watch import StorageWatch
from cluster.node.store.local_store import LocalStore
from cluster.node.tasks.task_runner import TaskRunner


@dataclass(frozen=True)
class OperationEnvironment:
    options: Options
    store: LocalStore
    publisher: Publisher
    tasks: TaskRunner
    ceph: Ceph
    storages: StorageWatch
    open_line: OpenLine
    network_usage: Callable[[], Awaitable[Usage]]
    is_shutting_down: Callable[[], bool]

    @property
    def node(self) -> str:
        return self.options.name

    def cluster(self) -> ClusterState:
        return self.publisher.current() or ClusterState(self.node)

    def online(self) -> set[str]:
        return {self.node, *(each.name for each in self.cluster().nodes if each.online)}

    def can_work(self) -> bool:
        return self.store.is_open and self.store.replica.writable and not self.is_shutting_down()
