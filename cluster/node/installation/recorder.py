"""Keeps this host's settings in the store, and thereby in the configuration backup."""

from __future__ import annotations

import asyncio
import logging
from dataclasses import dataclass, field

from cluster import codec
from cluster.deadline import wait_for_event
from cluster.errors import QuireError
from cluster.first_boot import custom, record
from cluster.first_boot.record import HostRecord, is_dns_server
from cluster.model import TaskState
from cluster.node.host.system import System
from cluster.node.host_network.assembly import HostNetwork
from cluster.node.installation.host import InstalledHost
from cluster.node.lifecycle import NodeService
from cluster.node.proposals import propose
from cluster.node.storage.watch import StorageWatch
from cluster.node.store.api_store import ApiStore
from cluster.node.store.local_store import LocalStore
from cluster.node.store.operations import writes

INTERVAL_S, RETRY_S = 600.0, 30.0
_CHANGING_TASKS = ("srvreload", "cluster", "dir", "zfs")  # prefixes of task types

log = logging.getLogger(__name__)


@dataclass(eq=False)
class HostRecorder(NodeService):
    """A node that does not have the host to itself records it only at a first boot."""

    name: str
    store: LocalStore
    network: HostNetwork
    system: System
    host: InstalledHost
    storages: StorageWatch
    workflow_running: asyncio.Event
    owns_host: bool
    _due: asyncio.Event = field(default_factory=asyncio.Event, init=False)

    def on_task(self, task: TaskState) -> None:
        if task.end_time_s is not None and task.type.startswith(_CHANGING_TASKS):
            self.request()

    def request(self) -> None:
        self._due.set()

    async def watch(self) -> None:
        wait_s, logged = RETRY_S, ""
        while self.owns_host:
            await wait_for_event(self._due, wait_s)
            self._due.clear()
            try:
                wait_s, logged = INTERVAL_S if await self.save() else RETRY_S, ""
            except Exception as error:  # no host's peculiarity may stop the daemon
                if str(error) != logged:
                    is_unexpected = not isinstance(error, QuireError | OSError)
                    log.warning("The host settings were not recorded: %s", error, exc_info=is_unexpected)
                wait_s, logged = RETRY_S, str(error)

    async def save(self) -> bool:
        """Returns False while a change is in progress, because it may be rolled back."""
        if not self._is_settled():
            return False
        current = await self.current()
        files = {
            record.path_of(self.name): record.encode(current),
            custom.path_of(self.name): codec.to_json(await self.host.custom_settings(self.name, current)),
        }
        if not self._is_settled():
            return False
        if any(self.store.tree.read(path) != data for path, data in files.items()):
            await propose(ApiStore(self.store), lambda: writes(files))
        return True

    async def current(self) -> HostRecord:
        usage, dns = await self.network.users.usage(""), dict(self.system.dns())
        search = [name for each in dns.pop("search", "").split() if (name := each.strip("."))]
        servers = [*filter(is_dns_server, dns.values())] or [*filter(is_dns_server, self.host.upstream_dns())]
        addresses = {usage.node_address, *usage.corosync.values()}
        return HostRecord(
            address=usage.node_address,
            links=dict(usage.corosync),
            interfaces=record.configured(await self.network.applies.layout(), usage.links, addresses),
            stp_bridges=tuple(sorted(name for name, link in usage.links.items() if link.stp)),
            dns_servers=tuple(servers[:3]),
            dns_search=tuple(search),
            timezone=self.system.clock()["timezone"],
            keyboard=self.host.keyboard(),
            time_servers=self.host.time_servers(),
            disks=await self.host.disks(list(self.storages.enabled())),
        )

    def _is_settled(self) -> bool:
        return self.store.is_open and not self.network.applies.runs and not self.workflow_running.is_set()
