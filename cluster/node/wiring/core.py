"""Constructs the store, the status exchange, access control and tasks."""

from __future__ import annotations

import asyncio
import time

from cluster.node import state_folder
from cluster.node.access.assembly import Access
from cluster.node.access.keys import Keys, corosync_key
from cluster.node.access.tickets import FormerKeys
from cluster.node.ages import Ages
from cluster.node.certificates.own_files import OwnFiles
from cluster.node.certificates.served import ServedCertificate
from cluster.node.engine.backend import make_backend
from cluster.node.engine.configuration_check import ConfigurationCheck
from cluster.node.events.cluster_log import ClusterLog
from cluster.node.events.timeline import EventTimeline
from cluster.node.forwarding import Forwarding
from cluster.node.full_disk.scratch import ScratchSpace
from cluster.node.lifecycle import Supervisor
from cluster.node.links.history import LinkHistoryRings
from cluster.node.membership.removed import Removed
from cluster.node.membership.renaming import Renaming, lasting
from cluster.node.metrics.archive import NodeArchive
from cluster.node.options import Options
from cluster.node.simulation.environment import Environment
from cluster.node.status.announcer import Announcer, contact_of, own_contact
from cluster.node.status.board import Board
from cluster.node.status.keys import StatusKeys
from cluster.node.status.messages import KeySet, Logged, SignInFailed
from cluster.node.status.publisher import Publisher
from cluster.node.status.refresh import StateRefresh
from cluster.node.status.sender import StatusSender
from cluster.node.status.view import ViewTracker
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


class CoreServices:
    def __init__(self, given: Options) -> None:
        """Raises Conflict if another daemon has the state directory."""
        self.options = lasting(given)
        self.claim = state_folder.claim(self.options)
        self.background = Supervisor()
        self.ages = Ages(self.options.state_dir / "ages.json")
        self.scratch = ScratchSpace(self.options)
        self._build_store()
        self._build_status(given.name)
        self._build_tasks()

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
        store.configured.connect(self.refresh.before_long)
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
            store, self.publisher.current, lambda: removed.sentence, lambda: removed.readmission.refusal
        )
        self.files = OwnFiles(options, store, self.served, busy, self.renaming.pending)
        store.configured.connect(self.files.configured)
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
        self.mount_backend = MountBackend(
            options.name, store, self.status_keys, self.publisher.current, log.rows, self.check, log.write
        )
        self.mount = StoreMount(self.mount_backend, options.mount)
        store.committed.connect(self.mount_backend.committed)
        store.committed.connect(self.mount.committed)
        self.health.writable_changed.connect(self.mount.writable_changed)
        self.access = Access(options, store, self.keys, self.sender.say, self.ages)
        board.subscribe(SignInFailed, self.access.hear_failure)
        self.forwarding = Forwarding(
            self.publisher.current, lambda node_id: board.card(node_id).announcement, self.access.forwarded.redated
        )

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
