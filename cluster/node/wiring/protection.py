"""Constructs the services for backups, replication, high availability, the host's shutdown and snapshots."""

from __future__ import annotations

import time

from cluster.model import NodeState
from cluster.node.access.realm_syncs import RealmSyncs
from cluster.node.access.sync_scheduler import SyncScheduler
from cluster.node.availability.service import Availability
from cluster.node.backup.assembly import Backups
from cluster.node.backup.jobs.assembly import Jobs
from cluster.node.options import Options
from cluster.node.power import systemd
from cluster.node.power.required_mounts import RequiredMounts
from cluster.node.power.shutdown import HostShutdown
from cluster.node.replication.assembly import Replication
from cluster.node.snapshots.scheduler import SnapshotScheduler
from cluster.node.snapshots.selection import Selection
from cluster.node.snapshots.sizes import SnapshotSizes
from cluster.node.snapshots.tasks import SnapshotTasks
from cluster.node.store.api_store import ApiStore
from cluster.node.wiring.guests import GuestServices


class ProtectionServices(GuestServices):
    def __init__(self, given: Options) -> None:
        super().__init__(given)
        self._build_protection()
        self._build_snapshots()

    def _build_protection(self) -> None:
        """Backups, replication, high availability and the host's shutdown."""
        store = self.local_store
        options, state, tasks, rights = self.options, self.publisher.current, self.tasks, self.access.rights
        storages, guests, open_line = self.storages, self.guests, self.peer_lines.open
        self.backups = Backups(options, ApiStore(store), state, tasks, rights, storages, self.volumes, guests)
        self.replication = Replication(options, store, state, storages, guests)
        self.availability = Availability(
            options,
            store,
            state,
            tasks,
            self.cluster_log,
            guests,
            self.ha_files,
            self.replication.take_over,
            view=self.view.current,
            show=self.refresh.soon,
        )
        store.committed.connect(self.availability.committed)
        store.phase_changed.connect(self.availability.driver.wake)
        has_systemd = options.engine == "corosync" and systemd.is_running()
        self.mounts = RequiredMounts(store, storages, guests.files, has_systemd=has_systemd)
        self.shutdown = HostShutdown(
            options.name,
            store,
            state,
            tasks,
            self.cluster_log,
            guests,
            self.availability,
            self.task_board.rows,
            host_action=systemd.host_action if has_systemd else systemd.no_action,
        )
        self.realm_syncs = RealmSyncs(self.access.directory, self.access.sessions, tasks)
        self.sync_scheduler = SyncScheduler(options.name, ApiStore(store), self.realm_syncs, self._members, time.time)
        self.jobs = Jobs(
            options,
            store,
            tasks,
            rights,
            storages,
            guests.files,
            open_line,
            self.backups,
            self.shutdown.has_begun,
            self.sync_scheduler.look,
        )
        # Each may refuse the start.
        self.guest_starting.connect(guests.check_start)
        self.guest_starting.connect(self.shutdown.check_start)
        self.guest_starting.connect(lambda guest_id: self.replication.take_over(guest_id, self.cluster_log.write))
        self.guest_starting.connect(self.sdn.addresses.before_start)
        self.guest_starting.connect(self.firewall.loading.guard)
        self.guest_starting.connect(self.availability.driver.admit)

    def _members(self) -> list[NodeState]:
        state, members = self.publisher.current(), self.local_store.replica.members
        return [each for each in state.nodes if each.local or each.node_id in members] if state else []

    def _build_snapshots(self) -> None:
        guests = self.guests
        self.snapshot_selection = Selection(guests.files, self.access.rights)
        self.snapshot_tasks = SnapshotTasks(guests.files, guests.snapshots, guests.containers.snapshots, self.tasks)
        self.snapshot_sizes = SnapshotSizes(guests.files, self.volumes)
        self.snapshot_scheduler = SnapshotScheduler(
            self.snapshot_selection,
            self.snapshot_tasks,
            is_ready=lambda: self.quorum.is_present() and not self.shutdown.has_begun(),
            is_busy=guests.tasks.is_held,
            now_s=time.time,
            ages=self.ages,
        )
