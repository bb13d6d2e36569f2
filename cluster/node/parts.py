"""The parts of one node: made, connected, started and stopped in order. The composition root; it decides nothing.

What runs is `daemon.py`, these parts behind a control socket. The way of a write: `handlers/store.py` →
`store/driver.py` → `replica/replica.py` → `store/driver.py` → engine and disk. The way of a join:
`handlers/configuration.py` → `membership/workflows.py` → `membership/join/workflow.py` → `membership/host.py`.
"""

from __future__ import annotations

import logging
import time
from collections.abc import Awaitable, Callable
from dataclasses import replace

from cluster import version
from cluster.corosync import conf
from cluster.engine.base import Delivered, Engine, EngineEvent, EngineLost, GroupChanged, QuorumChanged
from cluster.errors import QuireError
from cluster.membership.links.own_addresses import lost_addresses
from cluster.membership.rename.changes import note_path
from cluster.message import Message
from cluster.model import Change, ClusterState, Sample, TaskState
from cluster.node import interpreter, state_folder
from cluster.node.access.assembly import Access
from cluster.node.access.keys import Keys
from cluster.node.access.tickets import FormerKeys
from cluster.node.alerts.watch import Alerting
from cluster.node.availability.assembly import Availability
from cluster.node.background import Background
from cluster.node.backup.assembly import Backups
from cluster.node.backup.jobs.assembly import Jobs
from cluster.node.bridges.trials import Bridges
from cluster.node.certificates.own_files import OwnFiles
from cluster.node.certificates.served import ServedCertificate
from cluster.node.containers.assembly import make_container_host
from cluster.node.context import NodeContext
from cluster.node.engine.backend import make_backend
from cluster.node.engine.configuration_check import ConfigurationCheck
from cluster.node.engine.connection import Service
from cluster.node.events.cluster_log import ClusterLog
from cluster.node.events.timeline import EventTimeline
from cluster.node.firewall.assembly import Firewall
from cluster.node.forwarding import Forwarding
from cluster.node.guests.assembly import Guests, make_hypervisor
from cluster.node.guests.id_reservations import IdReservations
from cluster.node.host.interfaces import local_networks
from cluster.node.host.notes import HostNotes
from cluster.node.links.changes import LinkChanges
from cluster.node.links.history import LinkHistoryRings
from cluster.node.links.host import NodeLinkHost
from cluster.node.links.watch import LinkWatch
from cluster.node.membership import renaming
from cluster.node.membership.departures import Departures
from cluster.node.membership.expected_votes import Expected
from cluster.node.membership.host import NodeHost
from cluster.node.membership.removed import Removed
from cluster.node.membership.witness import Witness
from cluster.node.membership.workflows import Workflows
from cluster.node.metrics.archive import Archive
from cluster.node.metrics.sampling import Sampling
from cluster.node.metrics.trends import TrendBoard
from cluster.node.options import Options
from cluster.node.outgoing.web_file import WebFiles
from cluster.node.peer_lines import PeerLines
from cluster.node.power.assembly import HostPower
from cluster.node.replication.assembly import Replication
from cluster.node.simulation.hardware import SimulatedServer, SimulatedSize
from cluster.node.simulation.storages import SimulatedLook
from cluster.node.simulation.world import World
from cluster.node.status.board import Board
from cluster.node.status.cluster_state import Self, cluster_state, misnamed
from cluster.node.status.keys import StatusKeys
from cluster.node.status.messages import GROUP, Announcement, Trouble, encode
from cluster.node.status.publisher import Publisher
from cluster.node.status.refresh import StateRefresh
from cluster.node.status.sender import StatusSender
from cluster.node.storage.downloads import Downloads
from cluster.node.storage.peer_images import PeerImages
from cluster.node.storage.uploads import Uploads
from cluster.node.storage.volumes import NodeVolumes
from cluster.node.storage.watch import Looks, StorageWatch
from cluster.node.store import catch_up, driver
from cluster.node.store.health import StoreHealth
from cluster.node.store.local_store import LocalStore
from cluster.node.store.mount_door import MountDoor
from cluster.node.tasks.board import TaskBoard
from cluster.node.tasks.counts import TaskCounts
from cluster.node.tasks.task_runner import TaskLines, TaskRunner
from cluster.replica.effects import Committed
from cluster.replica.views import Membership, View
from cluster.storage import definition as storage_cfg
from cluster.storage.definition import Storage
from cluster.storage.measuring import Measured
from cluster.store.mount import Mount

STOP_TIMEOUT_S = 10.0

log = logging.getLogger(__name__)


class Parts:
    """`start`, then `wait` until the node should end, then `stop`."""

    def __init__(self, given: Options) -> None:
        self.options = options = renaming.lasting(given)
        self.publisher, self.refresh = Publisher(time.time), StateRefresh(self._show)
        self.membership, self.say = Membership(), StatusSender(self._multicast).say
        self.view: View | None = None
        self.cluster_log = ClusterLog(options.name, time.time, self.say, lambda: self.publisher.publish("log", {}))
        self.status_keys = StatusKeys(lambda: self.local_store.replica.node_id, time.time, self.say)
        self.board = Board(time.time, self.refresh.soon, self._someone_new, self.cluster_log.hear)
        self.board.measured, self.board.key_set = self.refresh.before_long, self.status_keys.hear
        self.board.greetings.append(self.status_keys.share)
        self.archive = Archive(options.state_dir / "archive", self.name_of, time.time)
        self.trends, self.link_history = TrendBoard(self.archive, time.time), LinkHistoryRings(time.time)
        self.board.sampled, self.board.linked = self.archive.hear, self.link_history.hear
        self.served = ServedCertificate(options.tls_dir, lambda _: self._announce(), options.web_user)
        self.former = FormerKeys(time.time)
        self.backend = make_backend(options, lambda: (self.local_store.disk, self.local_store.replica.machine))
        self.local_store = LocalStore(
            options.name, options.store, self._make_engine, self._make_histories, self._contact, self._committed,
            self._phase_changed, self._hear,
            lambda: options.configuration.read_bytes() if options.configuration.exists() else None,
        )  # fmt: skip
        self.check = ConfigurationCheck(self.local_store, self.backend)
        self.keys = Keys(lambda: self.local_store.tree, options.authkey)
        self.timeline = EventTimeline(
            options, self.local_store, self.board, self.publisher, self.name_of, self.keys.corosync
        )
        self.alerting = Alerting(
            options, self.local_store, self.board, self.say, self._state, lambda: self.served.ends_s,
            self.timeline.recorder.record, self.refresh.soon,
        )  # fmt: skip
        self.renaming = renaming.Renaming(
            options, given.name, self.local_store, self.archive, lambda: self.workflows.busy,
            lambda: self.background.ended.set(),
        )  # fmt: skip
        self.files = OwnFiles(
            options, self.local_store, self.served, lambda: self.workflows.busy, self.renaming.pending
        )
        self.host = NodeHost(
            options, self.local_store, self.board, self.backend, self.former, self.keys.tickets,
            lambda: self.files.serve_renewed_certificate(), self.cluster_log.write, lambda: self.removed.readmission,
            lambda: self.guests.watcher.running().difference(self.guests.files.all_adopted()),
        )  # fmt: skip
        self.forwarding = Forwarding(
            lambda: self.publisher.state, lambda node_id: self.board.card(node_id).announcement
        )
        self.removed = Removed(
            options, self.local_store, lambda: self.workflows.busy, self.renaming.pending, self._hear
        )
        self.expected = Expected(options, self.local_store, self.board, self.backend, self.cluster_log.write)
        self.links = LinkWatch(options.name, self.local_store, self.document, self.say)
        self.storages = StorageWatch(
            options.name, str(options.local_storage), lambda: self.local_store.tree.read(storage_cfg.PATH),
            lambda said: self.say(encode(said)), self._look_at_storage,
        )  # fmt: skip
        self.uploads = Uploads(options.state_dir / "uploads", options.web_user)
        self.volumes = NodeVolumes(self.storages, pretend=options.engine == "simulated")
        self.downloads = Downloads(WebFiles(), self.uploads, self.volumes, self.storages.room)
        self.board.greetings.append(self.storages.tell)
        self.server = SimulatedServer(options.name, options.seed) if options.simulated_hardware else None
        simulated_host = self.backend.host if isinstance(self.backend, World) else self.server
        self.hypervisor = make_hypervisor(options.machines_by, simulated_host.memory if simulated_host else 0)
        self.health = StoreHealth(
            self.local_store, self.board, options.scrub_every_s, lambda: self.workflows.busy,
            lambda said: self.say(encode(said)), self._in_trouble,
        )  # fmt: skip
        self.door = MountDoor(
            options.name, self.local_store, self.status_keys, self._state, self.cluster_log.rows, self.check,
            self.cluster_log.write,
        )  # fmt: skip
        self.mount = Mount(self.door, options.mount) if options.mount is not None else None
        self.host_notes = HostNotes(
            options.name, options.address, options.mount, lambda: self.mount.hidden() if self.mount else (),
            self._lost_addresses, self.refresh.soon,
        )  # fmt: skip
        self.background = Background()
        self._closers: list[Callable[[], Awaitable[None]]] = []

    # --- beginning and end ------------------------------------------------------------------------------------------

    async def start(self) -> None:
        """Raises QuireError with what is wrong: another daemon runs here, the store is damaged …"""
        interpreter.prepare()
        self._claim = state_folder.claim(self.options)
        self.access = Access(self.options, self.local_store, self.keys, self.say)
        self.board.failed_sign_in = self.access.hear_failure
        self.tasks = TaskRunner(self.options.state_dir / "tasks", self.options.name, time.time)
        self.tasks.subscribe(self._task_changed)
        self.task_counts = TaskCounts()
        self.tasks.subscribe(self.task_counts.hear)
        self.task_board = TaskBoard(
            self.tasks, self.board, self.say, self.name_of, lambda: self.local_store.replica.node_id,
            lambda task: self.publisher.publish("task", task),
        )  # fmt: skip
        has_host = self.options.engine == "corosync"
        self.bridges = Bridges(self.options.state_dir / "bridges.json", self.tasks, time.time, has_host=has_host)
        await self.bridges.restore()
        lines = PeerLines(self.forwarding, lambda: self.local_store.replica.node_id, self.keys.corosync)
        self.peer_images = PeerImages(self.volumes, self.uploads, lines.open, self.forwarding.others)
        self.firewall = Firewall(self.options, self.local_store, self._state, self.cluster_log.write)
        self.guests = Guests(
            self.options.name, self.local_store, self.tasks, self.storages, self.volumes, self.hypervisor,
            self.options.machines_dir, lambda said: self.say(encode(said)),
            lambda privilege, user, guest_id: self.access.rights.may(user, f"/vms/{guest_id}", privilege),
            lines.open, self.options.state_dir / "machine-archive", self.downloads, self.peer_images,
            lambda: self.forwarding.others(offline_too=True), make_container_host(self.options.machines_by),
            self._before_start, lambda guest_id: self.availability.is_protected(guest_id),
        )  # fmt: skip
        self.board.greetings.append(self.guests.watcher.tell)
        self.guest_ids = IdReservations(
            self.guests.ids, self.guests.files, self.board, lambda: self.local_store.replica.node_id, self.say
        )
        self.board.id_reserved = self.guest_ids.on_message
        context = NodeContext(
            self.options, self.local_store, self._state, self.tasks, self.cluster_log, self.access.rights,
            self.storages, self.volumes, self.guests, lines.open,
        )  # fmt: skip
        self.backups, self.replication = Backups(context), Replication(context)
        self.availability = Availability(context, self.replication.take_over, lambda: self.view, self.refresh.soon)
        self.power = HostPower(context, self.availability, self.task_board.rows)
        self.jobs = Jobs(context, self.backups, self.power.shutdown.has_begun)
        self.alerting.sources += [self.jobs.conditions, self.replication.conditions, self.availability.conditions]
        self.workflows = Workflows(self.options, self.host, self.tasks)
        on_loopback = self.options.engine != "corosync"
        self.link_changes = LinkChanges(
            self.options, self.local_store, self.board,
            NodeLinkHost(self.host, self.local_store, self.board, on_loopback=on_loopback), self.workflows, self.tasks,
            self.refresh.soon,
        )  # fmt: skip
        self.witness = Witness(self.options, self.local_store, self.board, self.host, self.tasks, self.say, self._state)
        if isinstance(self.backend, World):
            self._closers.append(self.backend.end)
            self.background.run(self.backend.fill(self.archive))
        self._closers.append(self.local_store.close)
        await self.workflows.take_back()
        if not self.local_store.is_open:
            self.local_store.open()
        await self.removed.readmission.first_look()
        if not self.removed.sentence and not self.local_store.connection.connected:
            await self.local_store.begin()
        self.served.open_to_web()
        self.files.serve_stored_certificate()
        self._show()
        self.cluster_log.write("this node has started")
        await self._mount()
        self._closers += [
            self.archive.close, self.timeline.begin(), self.access.sessions.close, self.volumes.close,
            self.guests.close, self._stop_parts,
            lambda: self.tasks.close(STOP_TIMEOUT_S), self.power.shutdown.before_exit,
        ]  # fmt: skip
        departing = Departures(self.local_store, self.document, self.host)
        sampling = Sampling(lambda said: self.say(encode(said)), lambda: self.timeline.recorder.newest, self._sampler())
        parts = (
            sampling, self.timeline, self.alerting, self.links, self.archive, self.files, self.workflows, self.removed,
            departing, self.local_store, self.health, self.access, self.link_changes, self.expected, self.witness,
            self.renaming, self.storages, self.host_notes, self.firewall, self.guests, self.backups, self.jobs,
            self.replication, self.availability, self.power, self.bridges,
        )  # fmt: skip
        for part in (*parts, interpreter):
            self.background.run(part.watch())

    async def wait(self) -> None:
        """Returns when the daemon wants to end."""
        await self.background.ended.wait()

    async def stop(self) -> None:
        """Finish or undo what is under way, leave the groups; corosync runs on. Also after a `start` that failed."""
        while self._closers:
            await self._closers.pop()()
        self.background.ended.set()

    async def _stop_parts(self) -> None:
        await self.background.stop()
        self.served.stop()

    def subscribe(self, callback: Callable[[Change], None]) -> Callable[[], None]:
        return self.publisher.subscribe(callback)

    # --- what the parts ask of each other ---------------------------------------------------------------------------

    def document(self) -> conf.Document | None:
        """What holds of corosync.conf; None on a stand-alone node."""
        return self.local_store.document()

    async def _before_start(self, guest_id: int) -> None:
        """Of any guest, by whomever."""
        self.power.shutdown.check_start()
        await self.replication.take_over(guest_id, self.cluster_log.write)
        await self.firewall.loading.guard(guest_id)
        await self.availability.driver.admit(guest_id)

    def _state(self) -> ClusterState | None:
        return self.publisher.state

    def name_of(self, node_id: int) -> str | None:
        nodes = self.publisher.state.nodes if self.publisher.state is not None else ()
        return next((node.name for node in nodes if node.node_id == node_id), None)

    def _make_engine(self, node_id: int) -> tuple[Engine, Service]:
        return self.backend.engine(node_id), self.backend

    def _make_histories(self, node_id: int) -> driver.Histories:
        if isinstance(self.backend, World):
            return self.backend
        return catch_up.PeerHistories(node_id, self.keys.corosync, self._newest_contact)

    def _look_at_storage(self, storage: Storage) -> Looks:
        if isinstance(self.backend, World):
            return SimulatedLook(storage, self.options.name, self.options.seed, time.time)
        return SimulatedSize(storage, self.options.name, self.options.seed) if self.server else Measured(storage)

    def _sampler(self) -> Callable[[float], Sample] | None:
        """None if the host is real."""
        if isinstance(self.backend, World):
            return self.backend.host.sample
        if (server := self.server) is None:
            return None
        return lambda now_s: server.sample_with_states(now_s, self.guests.watcher.states())

    def _contact(self) -> str:
        return catch_up.contact_of(self.options.address, self.options.port, self.served.fingerprint)

    def _newest_contact(self, node_id: int) -> str:
        said = self.board.card(node_id).announcement
        return catch_up.contact_of(said.address, said.port, said.fingerprint) if said is not None else ""

    # --- what happens -----------------------------------------------------------------------------------------------

    def _hear(self, event: EngineEvent) -> None:
        if isinstance(event, QuorumChanged):
            self.view = self.membership.quorum_changed(event.ring, event.nodes, event.quorum)
        elif isinstance(event, EngineLost):
            self.view = self.membership.engine_lost()
            self.board.lost()
        elif event.group == GROUP:
            self.board.hear(event)
        elif isinstance(event, GroupChanged):
            self.view = self.membership.group_changed(event.ring, event.members)
        if not isinstance(event, Delivered):
            self.refresh.soon()

    def _committed(self, changes: tuple[Committed, ...], whole: bool) -> None:
        if self.files.committed(changes, whole) and (document := self.document()) is not None:
            for said in (self.board, self.status_keys, self.link_history):
                said.forget(frozenset(node.node_id for node in document.nodes()))
        self.health.committed(changes, whole)
        self.door.committed(changes, whole)
        self.storages.committed()
        self.guests.migration.arrival.committed()
        self.availability.committed(changes, whole)
        self.timeline.committed(changes)
        if self.mount is not None:
            self.mount.committed(changes, whole)
        self.refresh.before_long()

    def _phase_changed(self) -> None:
        log.info("The store is %s. %s", self.local_store.replica.phase.value, self.local_store.replica.reason)
        if self.health.phase_changed() and self.mount is not None:
            self.mount.writable_changed()
        self.availability.driver.wake()
        self.refresh.soon()

    async def _mount(self) -> None:
        """Where FUSE is not to be had the node works without, and says so."""
        if self.mount is not None:
            try:
                await self.mount.start()
                self._closers.append(self.mount.stop)
            except QuireError as error:
                log.warning("%s The node goes on without it.", error.message)
                self.mount = None

    def _task_changed(self, what: TaskState | TaskLines) -> None:
        if isinstance(what, TaskState):
            self.cluster_log.note(what)
            self.timeline.task(what)
            self.alerting.task(what)
        self.publisher.publish("task" if isinstance(what, TaskState) else "tasklog", what)

    # --- the status group and the pages -----------------------------------------------------------------------------

    def _someone_new(self) -> None:
        self._announce()
        self.cluster_log.share(self.local_store.replica.node_id, self.board.members_before, self.board.members)

    def _in_trouble(self, trouble: str) -> None:
        self.cluster_log.write(trouble or Message("this node's configuration store has recovered"))
        self._announce()
        self.refresh.soon()

    def _announce(self) -> None:
        served = self.served.fingerprint
        if self.local_store.is_open:
            self.local_store.replica.contact = self._contact()
        if served:
            said = Announcement(
                self.options.name, self.options.address, self.options.port, served, version.VERSION, self.served.ends_s
            )
            self.say(encode(said))
            self.say(encode(Trouble(self.health.trouble)))

    def _multicast(self, payload: bytes) -> None:
        """To the status group, from the moment this node is in it: who it is, it says before it is in the other one."""
        if self.local_store.is_open:
            self.local_store.connection.engine.multicast(GROUP, payload)

    def _lost_addresses(self) -> str:
        if self.options.engine != "corosync" or not self.local_store.is_open:
            return ""
        return lost_addresses(self.document(), self.options.name, local_networks())

    def configuration_fault(self) -> str:
        """What is wrong with the committed corosync.conf, in a sentence; empty when nothing is."""
        return self.local_store.configuration_fault or misnamed(
            self._myself(),
            self.document(),
            self.board,
            lambda name: self.local_store.tree.find(note_path(name)) is not None,
        )

    def _myself(self) -> Self:
        return Self(
            self.options.name, self.local_store.replica.node_id, self.options.address, self.served.fingerprint,
            self.health.trouble, version.VERSION, self.served.ends_s,
            self.document() is None or self.local_store.is_listed,
        )  # fmt: skip

    def _show(self, at_s: float | None = None) -> None:
        """`at_s` is when what is shown happened."""
        if not self.local_store.is_open:
            return
        me, replica = self._myself(), self.local_store.replica
        problem = self.removed.sentence or self.local_store.connection.problem or self.removed.readmission.strangers
        state = cluster_state(
            me, self.options.engine, self.document(), self.view, self.board, replica, problem, self.trends.of
        )
        state = replace(
            state,
            link_trial=self.link_changes.shown(),
            lowered=self.expected.lowered,
            alerts=self.alerting.current,
            host_notes=self.host_notes.found,
            configuration_fault=self.configuration_fault(),
            encrypted=self.files.encrypted,
            availability=self.availability.shown,
        )
        state = replace(state, witness=self.witness.shown(state))
        self.door.shown(state)
        self.timeline.shown(state)
        self.publisher.show(state, at_s)
