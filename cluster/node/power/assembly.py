"""Connects the supervision of mounts and the host shutdown to a node."""

from __future__ import annotations

from collections.abc import Callable, Sequence

from cluster.guests.config import GuestConfig
from cluster.guests.requirements import requirements
from cluster.model import TaskState
from cluster.node.availability.assembly import Availability
from cluster.node.context import NodeContext
from cluster.node.lifecycle import NodeService
from cluster.node.power import systemd
from cluster.node.power.mounts import Mounts
from cluster.node.power.shutdown import HostShutdown
from cluster.storage.definition import Storage


class HostPower(NodeService):
    def __init__(
        self, node: NodeContext, availability: Availability, cluster_tasks: Callable[[], Sequence[TaskState]]
    ) -> None:
        self._node = node
        self._guest_paths = node.guests.files.cached(self._scan_guest_paths)
        self._has_systemd = node.options.engine == "corosync" and systemd.is_running()
        self.shutdown = HostShutdown(node, availability, cluster_tasks, self._host_action)

    async def watch(self) -> None:
        if self._has_systemd:
            await Mounts(self._paths, lambda: filter(None, (each.must_be_mounted for each in self._storages()))).watch()

    async def drain(self) -> None:
        await self.shutdown.before_exit()

    async def _host_action(self) -> str:
        return await systemd.host_action() if self._has_systemd else systemd.STAYS

    def _storages(self) -> list[Storage]:
        storages = self._node.storages.all() if self._node.local_store.is_open else ()
        return [each for each in storages if each.path and not each.disabled and each.is_for(self._node.options.name)]

    def _paths(self) -> set[str]:
        of_guests = self._guest_paths() if self._node.local_store.is_open else ()
        return {*(each.path for each in self._storages()), *of_guests}

    def _scan_guest_paths(self) -> set[str]:
        files = self._node.guests.files
        configs = (GuestConfig(main=files.settings(each)) for each in files.own_ids())
        return {path for config in configs for path in requirements(config).paths if not path.startswith("/dev/")}
