"""Constructs the services for membership changes, votes, links and partitions."""

from __future__ import annotations

from cluster.node.links.changes import LinkChanges
from cluster.node.links.host import NodeLinkHost
from cluster.node.links.repair import LinkRepair
from cluster.node.links.watch import LinkWatch
from cluster.node.membership.departures import Departures
from cluster.node.membership.expected_votes import Expected
from cluster.node.membership.host import NodeHost
from cluster.node.membership.host_configuration import HostConfiguration
from cluster.node.membership.stalled_ring import StalledRing
from cluster.node.membership.witness import Witness
from cluster.node.membership.workflows import Workflows
from cluster.node.options import Options
from cluster.node.partitions.exchange import Exchange
from cluster.node.partitions.healing import PartitionHealing
from cluster.node.status.messages import Sampled
from cluster.node.wiring.protection import ProtectionServices


class MembershipServices(ProtectionServices):
    def __init__(self, given: Options) -> None:
        super().__init__(given)
        options, store, board = self.options, self.local_store, self.board
        self.host = host = NodeHost(
            options,
            store,
            board,
            self.backend,
            self.former,
            self.keys.tickets,
            self.files.serve_renewed_certificate,
            self.cluster_log.write,
            self.removed.readmission,
            running_machines=lambda: self.guests.watcher.running().difference(self.guests.files.all_adopted()),
        )
        self.workflows = Workflows(options, host, self.tasks, self.workflow_running)
        self.departures = Departures(store, store.document, host)
        self.expected = Expected(options, store, board, self.backend, self.cluster_log.write)
        self.witness = Witness(options, store, board, host, self.tasks, self.sender.say, self.publisher.current)
        self.links = LinkWatch(options.name, store, store.document, self.sender.send)
        readmission = self.removed.readmission
        self.partitions = PartitionHealing(
            options,
            store,
            self.health,
            self.backend,
            Exchange(self.keys.corosync),
            connected=self.links.connected_peers,
            running_guests=self.guests.watcher.running,
            has_ha=self.ha_files.manages,
            write_log=self.cluster_log.write,
            changed=self.refresh.soon,
            on_version=readmission.on_version,
        )
        busy = self.workflow_running.is_set
        self.link_repair = LinkRepair(options, store, host, readmission, self.check)
        self.host_configuration = HostConfiguration(options, store, host, readmission, self.check, board, busy)
        store.configured.connect(self.host_configuration.on_commit)
        store.engine_starting.connect(self.host_configuration.on_start)
        self.stalled_ring = StalledRing(store, self.host_configuration)
        board.subscribe(Sampled, lambda _node_id, _message: self.stalled_ring.on_message())
        link_host = NodeLinkHost(host, store, board, on_loopback=options.engine != "corosync")
        self.link_changes = LinkChanges(options, store, board, link_host, self.workflows, self.tasks, self.refresh.soon)
