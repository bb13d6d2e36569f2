"""Collects the cluster state that pages and programs see from the services, and publishes it."""

from __future__ import annotations

from dataclasses import dataclass, field, replace

from cluster.membership.rename.changes import note_path
from cluster.model import ClusterState
from cluster.node.alerts.watch import Alerting
from cluster.node.availability.service import Availability
from cluster.node.certificates.own_files import OwnFiles
from cluster.node.host.notes import HostNotes
from cluster.node.lifecycle import NodeService
from cluster.node.links.changes import LinkChanges
from cluster.node.membership.expected_votes import Expected
from cluster.node.membership.removed import Removed
from cluster.node.membership.witness import Witness
from cluster.node.metrics.trends import TrendBoard
from cluster.node.partitions.healing import PartitionHealing
from cluster.node.signals import Signal
from cluster.node.status.announcer import Announcer
from cluster.node.status.board import Board
from cluster.node.status.cluster_state import cluster_state, misnamed
from cluster.node.status.publisher import Publisher
from cluster.node.status.view import ViewTracker
from cluster.node.store.local_store import LocalStore


@dataclass(frozen=True)
class StateCollector(NodeService):
    engine: str
    store: LocalStore
    board: Board
    view: ViewTracker
    announcer: Announcer
    trends: TrendBoard
    removed: Removed
    link_changes: LinkChanges
    expected: Expected
    alerting: Alerting
    host_notes: HostNotes
    files: OwnFiles
    availability: Availability
    witness: Witness
    partitions: PartitionHealing
    publisher: Publisher
    collected: Signal[[ClusterState]] = field(default_factory=Signal)

    async def startup(self) -> None:
        self.publish()

    def configuration_fault(self) -> str:
        """What is wrong with the committed corosync.conf; empty if nothing is."""
        return self.store.configuration_fault or misnamed(
            self.announcer.myself(),
            self.store.document(),
            self.board,
            lambda name: self.store.tree.find(note_path(name)) is not None,
        )

    def publish(self, at_s: float | None = None) -> None:
        """`at_s` is the time of the event that caused the change."""
        store, me = self.store, self.announcer.myself
        if not store.is_open:
            return
        removed = self.removed
        problem = removed.sentence or store.suspension or removed.readmission.refusal or store.connection.problem
        document = store.engine_document()
        state = cluster_state(
            me(), self.engine, document, self.view.current(), self.board, store.replica, problem, self.trends.of
        )
        state = replace(
            state,
            link_trial=self.link_changes.shown(),
            lowered=self.expected.lowered,
            alerts=self.alerting.current,
            host_notes=self.host_notes.found,
            configuration_fault=self.configuration_fault(),
            encrypted=self.files.encrypted,
            availability=self.availability.summary,
            partition=self.partitions.shown,
            exclusion=removed.exclusion,
        )
        state = replace(state, witness=self.witness.shown(state))
        self.collected.emit(state)
        self.publisher.show(state, at_s)
