"""The composition root: all of a node's services, and the order in which they start.

They are constructed in layers, each of which extends the previous one: `core`, `guests`, `protection`, `membership`,
`administration`, `monitoring` and `installation`. A service only receives objects that exist already, and mypy rejects
a reference to a later layer. Whatever has to reach a later service is a signal.
"""

from __future__ import annotations

from cluster.node.interpreter import Interpreter
from cluster.node.lifecycle import NodeService
from cluster.node.wiring.installation import InstallationServices


class Services(InstallationServices):
    def in_start_order(self) -> list[NodeService]:
        return [
            Interpreter(),
            self.scratch,
            self.network_host,
            self.environment,
            self.local_store,
            self.workflows,  # rolls back an interrupted join before the store is opened
            self.partitions,  # keeps a withdrawn node from starting corosync
            self.removed,  # opens the store
            self.files,
            self.collector,
            self.mount,
            self.archive,
            self.timeline,
            self.ages,
            self.access,
            self.volumes,
            self.storages,
            self.guest_networks,
            self.sdn,
            self.firewall,
            self.guests,
            self.guest_disks,
            self.storage_cleanup,
            self.network_test,
            self.backups,
            self.jobs,
            self.replication,
            self.availability,
            self.health,
            self.sampling,
            self.metrics_export,
            self.metric_servers,
            self.alerting,
            self.heartbeat,
            self.links,
            self.departures,
            self.link_changes,
            self.host_configuration,
            self.stalled_ring,
            self.expected,
            self.witness,
            self.renaming,
            self.host_notes,
            self.raid,
            self.security_updates,
            self.snapshot_sizes,
            self.host_recorder,
            self.reinstall_guard,
            self.mounts,
            self.task_board,
            self.tasks,
            self.snapshot_scheduler,  # drains before the tasks, so that it starts no more
            self.acceptance,
            self.acme,
            self.shells,
            self.updates.local,  # drains before the tasks, so that it can tell an exit from a failure
            self.ceph_loader,  # likewise
            self.updates.driver,
            self.shutdown,  # the first to drain: it stops the guests when the host shuts down
        ]
