"""The composition root: constructs a node's services in dependency order and connects their signals.

A service only receives objects that exist already. Whatever has to reach a later service is a signal.
"""

from __future__ import annotations

import asyncio
import time
from pathlib import Path

from cluster.availability.files import Files
from cluster.membership import roles
from cluster.membership.workflow.clock import SystemClock
from cluster.netconfig import kernel
from cluster.node import state_folder
from cluster.node.access.assembly import Access
from cluster.node.access.keys import Keys, corosync_key
from cluster.node.access.tickets import FormerKeys
from cluster.node.acme.certificates import AcmeCertificates
from cluster.node.alerts.crashes import Crashes
from cluster.node.alerts.heartbeat import Heartbeat
from cluster.node.alerts.watch import Alerting
from cluster.node.availability.service import Availability
from cluster.node.backup.assembly import Backups
from cluster.node.backup.jobs.assembly import Jobs
from cluster.node.ceph.assembly import Ceph
from cluster.node.ceph.integration import CephIntegration
from cluster.node.ceph.operations.environment import OperationEnvironment
from cluster.node.ceph.operations.service import CephOperations
from cluster.node.certificates.own_files import OwnFiles
from cluster.node.certificates.served import ServedCertificate
from cluster.node.containers.assembly import make_container_host
from cluster.node.engine.backend import make_backend
from cluster.node.engine.configuration_check import ConfigurationCheck
from cluster.node.events.cluster_log import ClusterLog
from cluster.node.events.timeline import EventTimeline
from cluster.node.firewall.assembly import Firewall
from cluster.node.forwarding import Forwarding
from cluster.node.guest_networks.assembly import GuestNetworks
from cluster.node.guests.assembly import Guests, make_hypervisor
from cluster.node.guests.config.id_reservations import IdReservations
from cluster.node.host.notes import HostNotes, lost_link_addresses
from cluster.node.host.raid import RaidWatch
from cluster.node.host.security_updates import SecurityUpdates
from cluster.node.host.simulated_system import SimulatedSystem
from cluster.node.host.system import RealSystem, System
from cluster.node.host_network.assembly import HostNetwork, simulated_host
from cluster.node.host_network.real_host import RealHost
from cluster.node.installation.enrolment import Enrolment
from cluster.node.installation.first_boot import FirstBoot
from cluster.node.installation.host import InstalledHost, SimulatedInstalledHost
from cluster.node.installation.recorder import HostRecorder
from cluster.node.installation.reinstall_guard import ReinstallGuard
from cluster.node.installation.remaining import RemainingSteps
from cluster.node.interpreter import Interpreter
from cluster.node.lifecycle import NodeService, Supervisor
from cluster.node.links.changes import LinkChanges
from cluster.node.links.history import LinkHistoryRings
from cluster.node.links.host import NodeLinkHost
from cluster.node.links.watch import LinkWatch
from cluster.node.membership.departures import Departures
from cluster.node.membership.expected_votes import Expected
from cluster.node.membership.host import NodeHost
from cluster.node.membership.removed import Removed
from cluster.node.membership.renaming import Renaming, lasting
from cluster.node.membership.witness import Witness
from cluster.node.membership.workflows import Workflows
from cluster.node.metrics.archive import NodeArchive
from cluster.node.metrics.export_handlers import MetricsExport
from cluster.node.metrics.sampling import Sampling
from cluster.node.metrics.trends import TrendBoard
from cluster.node.migration.addresses import Endpoint
from cluster.node.network_test.service import NetworkTest
from cluster.node.options import Options
from cluster.node.outgoing.proxy import ProxyOption
from cluster.node.outgoing.web_file import WebFiles
from cluster.node.partitions.exchange import Exchange
from cluster.node.partitions.healing import PartitionHealing
from cluster.node.peer_lines import PeerLines
from cluster.node.power import systemd
from cluster.node.power.required_mounts import RequiredMounts
from cluster.node.power.shutdown import HostShutdown
from cluster.node.replication.assembly import Replication
from cluster.node.sdn.assembly import SdnConfig
from cluster.node.shell.sessions import Shells
from cluster.node.signals import AsyncSignal
from cluster.node.simulation.environment import Environment
from cluster.node.snapshots.scheduler import SnapshotScheduler
from cluster.node.snapshots.selection import Selection
from cluster.node.snapshots.sizes import SnapshotSizes
from cluster.node.snapshots.tasks import SnapshotTasks
from cluster.node.status.announcer import Announcer, contact_of, own_contact
from cluster.node.status.board import Board
from cluster.node.status.collector import StateCollector
from cluster.node.status.keys import StatusKeys
from cluster.node.status.messages import KeySet, Logged, SignInFailed
from cluster.node.status.publisher import Publisher
from cluster.node.status.refresh import StateRefresh
from cluster.node.status.sender import StatusSender
from cluster.node.status.view import ViewTracker
from cluster.node.storage.cleanup import StorageCleanup
from cluster.node.storage.downloads import Downloads
from cluster.node.storage.history import UsageHistory
from cluster.node.storage.peer_images import PeerImages
from cluster.node.storage.uploads import Uploads
from cluster.node.storage.volumes import NodeVolumes
from cluster.node.storage.watch import StorageWatch
from cluster.node.store.api_store import ApiStore
from cluster.node.store.catch_up import PeerHistories
from cluster.node.store.health import StoreHealth
from cluster.node.store.local_store import LocalStore
from cluster.node.store.mount_backend import MountBackend
from cluster.node.store.mounting import StoreMount
from cluster.node.store.quorum import StoreQuorum
from cluster.node.tasks.board import TaskBoard
from cluster.node.tasks.counts import TaskCounts
from cluster.node.tasks.guest_names import guest_name
from cluster.node.tasks.task_runner import TaskRunner
from cluster.node.updates.assembly import Updates
from cluster.node.updates.ceph import CephUpdate
from cluster.storage import restic_records
from cluster.storage.definition import PATH as STORAGE_CFG
from cluster.storage.secrets import with_secrets


class Services:
    def __init__(self, given: Options) -> None:
        """Raises Conflict if another daemon has the state directory."""
        self.options = lasting(given)
        self.claim = state_folder.claim(self.options)
        self.background = Supervisor()
        self._build_store()
        self._build_status(given.name)
        self._build_tasks()
        self._build_guests()
        self._build_host_network()
        self._build_protection()
        self._build_ceph_operations()
        self._build_snapshots()
        self._build_membership()
        self._build_administration()
        self._build_monitoring()
        self._build_installation()

    def in_start_order(self) -> list[NodeService]:
        return [
            Interpreter(),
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
            self.access,
            self.volumes,
            self.storages,
            *self.ceph.in_start_order(),
            self.guest_networks,
            self.sdn,
            self.firewall,
            self.guests,
            self.storage_cleanup,
            self.network_test,
            self.backups,
            self.jobs,
            self.replication,
            self.availability,
            self.health,
            self.sampling,
            self.metrics_export,
            self.alerting,
            self.heartbeat,
            self.links,
            self.departures,
            self.link_changes,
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
            self.ceph_integration.downtime,
            self.ceph_integration.memory,
            self.task_board,
            self.tasks,
            self.snapshot_scheduler,  # drains before the tasks, so that it starts no more
            self.acme,
            self.shells,
            self.updates.local,  # drains before the tasks, so that it can tell an exit from a failure
            self.ceph_operations,  # likewise
            self.updates.driver,
            self.shutdown,  # the first to drain: it stops the guests when the host shuts down
        ]

    def _build_store(self) -> None:
        options = self.options
        self.publisher, self.refresh = Publisher(time.time), StateRefresh()
        self.board = Board(time.time, changed=self.refresh.soon, measured=self.refresh.before_long)
        self.archive = NodeArchive(options.state_dir / "archive", self.publisher.name_of, time.time)
        self.served = ServedCertificate(options.tls_dir, options.web_user)
        self.backend = make_backend(options)
        self.environment = Environment(options, self.backend, self.archive)
        world = self.environment.world
        self.local_store = store = LocalStore(
            options.name,
            options.store,
            make_engine=lambda node_id: (self.backend.engine(node_id), self.backend),
            make_histories=lambda node_id: (
                world
                or PeerHistories(
                    node_id, lambda: corosync_key(options.authkey), lambda peer: contact_of(self.board, peer)
                )
            ),
            contact=lambda: own_contact(options, self.served),
            own_configuration=options.configuration,
        )
        if world:
            store.opened.connect(world.on_store_opened)
        store.phase_changed.connect(self.refresh.soon)
        store.committed.connect(lambda _changes, _whole: self.refresh.before_long())
        self.keys, self.former = Keys(lambda: store.tree, options.authkey), FormerKeys(time.time)
        self.check = ConfigurationCheck(store, self.backend)

    def _build_status(self, given_name: str) -> None:
        options, store, board = self.options, self.local_store, self.board
        self.sender, self.view = StatusSender(store.multicast), ViewTracker(store, board, self.refresh)
        self.workflow_running = asyncio.Event()
        busy = self.workflow_running.is_set
        self.renaming = Renaming(options, given_name, store, self.archive, busy, self.background.ended.set)
        self.removed = removed = Removed(options, store, busy, self.renaming.pending)
        self.quorum = StoreQuorum(
            store, self.publisher.current, lambda: removed.sentence, lambda: removed.readmission.strangers
        )
        self.files = OwnFiles(options, store, self.served, busy, self.renaming.pending)
        store.committed.connect(self.files.committed)
        self.health = StoreHealth(store, board, options.scrub_every_s, busy, self.sender.send)
        self.announcer = Announcer(options, store, self.served, self.health, self.sender, board)
        self.cluster_log = log = ClusterLog(
            options.name, time.time, self.sender.say, lambda: self.publisher.publish("log", {})
        )
        board.subscribe(Logged, lambda _node_id, message: log.hear(message.entries))
        board.member_joined.connect(lambda: log.share(store.node_id(), board.members_before, board.members))
        self.health.changed.connect(lambda fault: log.write(fault or "this node's configuration store has recovered"))
        self.health.changed.connect(lambda _fault: self.refresh.soon())
        self.status_keys = StatusKeys(store.node_id, time.time, self.sender.say)
        board.subscribe(KeySet, self.status_keys.hear)
        board.member_joined.connect(self.status_keys.share)
        self.link_history = LinkHistoryRings(time.time)
        board.sampled.connect(self.archive.hear)
        board.linked.connect(self.link_history.hear)
        for by_node in (board, self.status_keys, self.link_history):
            self.files.nodes_changed.connect(by_node.forget)
        self.forwarding = Forwarding(self.publisher.current, lambda node_id: board.card(node_id).announcement)
        self.mount_backend = MountBackend(
            options.name, store, self.status_keys, self.publisher.current, log.rows, self.check, log.write
        )
        self.mount = StoreMount(self.mount_backend, options.mount)
        store.committed.connect(self.mount_backend.committed)
        store.committed.connect(self.mount.committed)
        self.health.writable_changed.connect(self.mount.writable_changed)
        self.access = Access(options, store, self.keys, self.sender.say)
        board.subscribe(SignInFailed, self.access.hear_failure)

    def _build_tasks(self) -> None:
        options, store, publisher = self.options, self.local_store, self.publisher
        self.timeline = EventTimeline(options, store, self.board, publisher, publisher.name_of, self.keys.corosync)
        store.committed.connect(lambda changes, _whole: self.timeline.committed(changes))
        self.tasks = TaskRunner(
            options.state_dir / "tasks",
            options.name,
            time.time,
            lambda vmid: guest_name(store.tree, vmid) if store.is_open else "",
        )
        self.task_counts = TaskCounts()
        self.tasks.state_changed.connect(self.cluster_log.note)
        self.tasks.state_changed.connect(self.timeline.task)
        self.tasks.subscribe(publisher.publish_task)
        self.tasks.state_changed.connect(self.task_counts.hear)
        self.task_board = TaskBoard(
            self.tasks, self.board, self.sender.say, publisher.name_of, store.node_id, publisher.publish_task
        )

    def _build_guests(self) -> None:
        options, store = self.options, self.local_store
        self.storages = StorageWatch(
            options.name,
            str(options.local_storage),
            lambda: store.tree.read(STORAGE_CFG),
            self.sender.send,
            self.environment.storage_probe,
            lambda storage: restic_records.with_ids(
                with_secrets(storage, store.tree.read, str(options.storage_runtime)),
                store.tree.read(restic_records.path_of(options.name)),
            ),
            UsageHistory(options.state_dir / "storage-history.json"),
            is_witness=lambda: roles.is_witness(store.tree, options.name),
        )
        store.committed.connect(lambda _changes, _whole: self.storages.committed())
        self.board.member_joined.connect(self.storages.tell)
        self.uploads = Uploads(options.state_dir / "uploads", options.web_user)
        self.volumes = NodeVolumes(
            self.storages,
            is_simulated=options.engine == "simulated",
            simulates_pools=options.simulated_hardware,
            simulated_ceph=self.environment.simulated_ceph,
        )
        self.volumes.snapshots_deleted.connect(self.cluster_log.write)
        self.proxy = ProxyOption(lambda path: store.tree.read(path))
        self.downloads = Downloads(WebFiles(), self.uploads, self.volumes, self.storages.room, self.proxy)
        self.peer_lines = PeerLines(self.forwarding, store.node_id, self.keys.corosync)
        self.peer_images = PeerImages(self.volumes, self.uploads, self.peer_lines.open, self.forwarding.others)
        self.network_host = (
            RealHost(options.state_dir, self.tasks, self.publisher.current, options.port)
            if options.engine == "corosync"
            else simulated_host(options)
        )
        self.guest_networks = GuestNetworks(options, store, self.board, self.sender.send, self.publisher.current)
        self.sdn = SdnConfig(options, store, self.guest_networks.reports, self.publisher.current)
        self.guest_networks.reports.changed.connect(lambda: self.publisher.publish("sdn", {}))
        self.firewall = Firewall(
            options, store, self.publisher.current, self.cluster_log.write, self.guest_networks.addresses.current
        )
        self.hypervisor = make_hypervisor(
            options.machines_by, self.environment.simulated_memory, expects_emulation=options.expects_emulation
        )
        self.ha_files = Files(lambda: store.tree)
        self.guest_starting: AsyncSignal[[int]] = AsyncSignal()
        self.endpoint = Endpoint(options.address, options.port, has_host=options.engine == "corosync")
        self.guests = Guests(
            name=options.name,
            local_store=store,
            tasks=self.tasks,
            storages=self.storages,
            volumes=self.volumes,
            hypervisor=self.hypervisor,
            folder=options.machines_dir,
            say=self.sender.send,
            rights=self.access.rights,
            open_line=self.peer_lines.open,
            figures=options.state_dir / "machine-archive",
            downloads=self.downloads,
            peer_images=self.peer_images,
            others=lambda: self.forwarding.others(offline_too=True),
            container_host=make_container_host(options.machines_by),
            guard=self.guest_starting.emit,
            is_protected=self.ha_files.manages,
            endpoint=self.endpoint,
            quorum=self.quorum,
            vlans=self.guest_networks.vlans,
        )
        store.committed.connect(lambda _changes, _whole: self.guests.migration.arrival.committed())
        store.phase_changed.connect(self.guests.strays.changed.set)
        self.board.member_joined.connect(self.guests.watcher.tell)
        self.storage_cleanup = StorageCleanup(
            runtime=options.storage_runtime,
            storages=self.storages,
            volumes=self.volumes,
            busy=self.guests.busy,
            is_ready=self.quorum.is_present,
        )
        self.ceph = Ceph(options, store, self.publisher, self.access, self.storages, self.guests.files)
        self.guest_ids = IdReservations(self.guests.ids, self.guests.files, self.board, store.node_id, self.sender.say)

    def _build_host_network(self) -> None:
        options, store, guest_files = self.options, self.local_store, self.guests.files
        self.host_network = HostNetwork(options, self.network_host, store, self.tasks, guest_files)
        layout = kernel.read if options.engine == "corosync" else self.network_host.layout
        self.network_test = NetworkTest(options, store, guest_files, layout, self.forwarding, self.peer_lines.open)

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
        )
        # Each may refuse the start.
        self.guest_starting.connect(guests.check_start)
        self.guest_starting.connect(self.shutdown.check_start)
        self.guest_starting.connect(lambda guest_id: self.replication.take_over(guest_id, self.cluster_log.write))
        self.guest_starting.connect(self.sdn.addresses.before_start)
        self.guest_starting.connect(self.firewall.loading.guard)
        self.guest_starting.connect(self.availability.driver.admit)

    def _build_ceph_operations(self) -> None:
        self.ceph_operations = CephOperations(
            OperationEnvironment(
                options=self.options,
                store=self.local_store,
                publisher=self.publisher,
                tasks=self.tasks,
                ceph=self.ceph,
                storages=self.storages,
                open_line=self.peer_lines.open,
                network_usage=self.network_test.usage,
                is_shutting_down=self.shutdown.has_begun,
            )
        )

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
        )

    def _build_membership(self) -> None:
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
        self.links = LinkWatch(options.name, store, store.document, self.sender.say)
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
        )
        link_host = NodeLinkHost(host, store, board, on_loopback=options.engine != "corosync")
        self.link_changes = LinkChanges(options, store, board, link_host, self.workflows, self.tasks, self.refresh.soon)

    def _build_administration(self) -> None:
        """Updates, shells and ACME."""
        options, store, rights = self.options, self.local_store, self.access.rights
        is_real = options.engine == "corosync" and not options.simulated_system
        self.system: System = RealSystem(options.state_dir) if is_real else SimulatedSystem(options.state_dir)
        self.ceph_integration = CephIntegration(
            options, store, self.publisher.current, self.ceph, self.guests, self.ha_files, self.shutdown, self.system
        )
        self.updates = Updates(
            options=options,
            ceph=CephUpdate(self.ceph_integration.downtime, self.system, self.ceph_operations.finish_upgrade),
            system=self.system,
            store=store,
            state=self.publisher.current,
            guests=self.guests,
            storages=self.storages,
            tasks=self.tasks,
            rights=rights,
            open_line=self.peer_lines.open,
            is_shutting_down=self.shutdown.has_begun,
        )
        self.shells = Shells(options, rights, self.cluster_log)
        self.acme = AcmeCertificates(options.name, store, self.tasks)

    def _build_monitoring(self) -> None:
        options, store = self.options, self.local_store
        self.security_updates = SecurityUpdates(self.system)
        self.tasks.state_changed.connect(self.security_updates.on_task)
        self.crashes = Crashes(self.guests.files, self.guests.watcher.running, time.time)
        for host in (self.hypervisor, self.guests.containers.host):
            host.subscribe(self.crashes.on_event)
        self.sampling = Sampling(
            self.sender.send,
            lambda: self.timeline.recorder.newest,
            self.environment.sampler(self.guests.watcher.states),
            lambda: self.security_updates.values() | self.ceph_integration.memory.values(),
        )
        self.metrics_export = MetricsExport(self.publisher.current, self.guests.files)
        self.board.sampled.connect(self.metrics_export.on_sample)
        self.host_notes = HostNotes(
            options.name,
            options.address,
            options.mount,
            self.mount.hidden,
            lost=lambda: lost_link_addresses(options, store),
            changed=self.refresh.soon,
        )
        is_real = isinstance(self.system, RealSystem)
        self.raid = RaidWatch(options.name, Path("/") if is_real else options.state_dir / "simulated-root")
        self.alerting = Alerting(
            options,
            store,
            self.board,
            self.sender.say,
            self.publisher.current,
            lambda: self.served.ends_s,
            self.timeline.recorder.record,
            self.refresh.soon,
            self.quorum.removal,
            self.snapshot_scheduler.is_unremedied,
            sources=(
                self.guests.strays.conditions,
                self.jobs.conditions,
                self.replication.conditions,
                self.availability.conditions,
                self.updates.driver.conditions,
                self.acme.conditions,
                self.raid.conditions,
                self.ceph.conditions,
                self.ceph_operations.conditions,
                self.crashes.conditions,
                self.snapshot_scheduler.conditions,
            ),
        )
        self.tasks.state_changed.connect(self.alerting.task)
        self.heartbeat = Heartbeat(self.alerting, self.quorum.leads, self.timeline.recorder.record)
        self.collector = StateCollector(
            engine=options.engine,
            store=store,
            board=self.board,
            view=self.view,
            announcer=self.announcer,
            trends=TrendBoard(self.archive, time.time),
            removed=self.removed,
            link_changes=self.link_changes,
            expected=self.expected,
            alerting=self.alerting,
            host_notes=self.host_notes,
            files=self.files,
            availability=self.availability,
            witness=self.witness,
            partitions=self.partitions,
            publisher=self.publisher,
        )
        self.collector.collected.connect(self.mount_backend.on_cluster_state)
        self.collector.collected.connect(self.timeline.shown)
        self.refresh.due.connect(self.collector.publish)

    def _build_installation(self) -> None:
        options, store, network = self.options, self.local_store, self.host_network
        is_real = isinstance(self.system, RealSystem)
        simulated = SimulatedInstalledHost(options.state_dir / "simulated-root", options.simulated_hardware)
        host = InstalledHost(Path("/")) if is_real else simulated
        self.host_recorder = HostRecorder(
            options.name, store, network, self.system, host, self.storages, self.workflow_running, owns_host=is_real
        )
        self.tasks.state_changed.connect(self.host_recorder.on_task)
        self.reinstall_guard = ReinstallGuard(options.name, store, host, self.host_recorder)
        store.committed.connect(lambda _changes, _whole: self.reinstall_guard.committed())
        self.first_boot = FirstBoot(
            options=options,
            store=store,
            is_writable=self.quorum.is_present,
            directory=self.access.directory,
            tasks=self.tasks,
            network=network,
            host=host,
            enrolment=Enrolment(options.name, self.workflows, self.tasks, SystemClock()),
            recorder=self.host_recorder,
            remaining=RemainingSteps(options.state_dir, host),
        )
        self.workflows.joining.connect(self.first_boot.attach_disks)
        self.workflows.entered.connect(self.first_boot.after_entering)
        self.host_notes.sources.append(self.first_boot.notes)
