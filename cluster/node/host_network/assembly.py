"""Constructs the services that manage this host's network."""

from __future__ import annotations

import time

from cluster.node.guests.config.files import GuestFiles
from cluster.node.host_network.applies import Applies
from cluster.node.host_network.bridges import Bridges
from cluster.node.host_network.changes import NetworkChanges
from cluster.node.host_network.host import Host
from cluster.node.host_network.links import read_links
from cluster.node.host_network.pending_file import PendingFile
from cluster.node.host_network.simulated_host import SimulatedHost
from cluster.node.host_network.users import NetworkUsers
from cluster.node.options import Options
from cluster.node.store.local_store import LocalStore
from cluster.node.tasks.task_runner import TaskRunner


class HostNetwork:
    def __init__(
        self,
        options: Options,
        host: Host,
        store: LocalStore,
        tasks: TaskRunner,
        guests: GuestFiles,
    ) -> None:
        links = host.links if isinstance(host, SimulatedHost) else read_links
        self.users = NetworkUsers(options, store, guests, links)
        self.applies = Applies(host, tasks, time.time)
        file = PendingFile(options.state_dir / "pending-network.json")
        self.changes = NetworkChanges(host, self.applies, file, self.users.usage)
        self.bridges = Bridges(host, self.applies, self.changes, self.users.usage)


def simulated_host(options: Options) -> SimulatedHost:
    has_bridge = options.simulated_hardware or options.engine == "simulated"
    path = options.state_dir / "simulated-network.json"
    return SimulatedHost(path, options.name, options.address, has_bridge=has_bridge)
