"""Stops this node's corosync while it would keep a fully connected majority from forming a stable membership."""

from __future__ import annotations

import asyncio
import logging
from collections import deque
from collections.abc import Callable, Collection, Set
from dataclasses import dataclass, field
from pathlib import Path

from cluster.corosync.conf import Document
from cluster.errors import QuireError
from cluster.membership import roles, versions
from cluster.membership.links import trial
from cluster.membership.partitions import withdrawal
from cluster.membership.partitions.connectivity import Connectivity
from cluster.membership.partitions.reports import UNCOMMITTED, Standing
from cluster.membership.partitions.withdrawal import Withdrawal
from cluster.membership.workflow.journal import replace_durably
from cluster.message import Message
from cluster.model import PartialPartition
from cluster.node.availability.membership import timing_of
from cluster.node.engine.backend import Backend
from cluster.node.guests.config.files import OPTIONS
from cluster.node.lifecycle import NodeService
from cluster.node.options import Options
from cluster.node.partitions.exchange import Exchange, now_ms
from cluster.node.store.health import StoreHealth
from cluster.node.store.local_store import LocalStore
from cluster.replica import electorate

IDLE_S, NODES_MIN = 1.0, 3
STABLE_TICKS = 28  # one membership change: a corosync that the members refuse exits sooner
STOP_S = 0.5  # corosync cannot exit cleanly without a working ring
REASON = Message("This node has withdrawn from the cluster, because it reaches only some of the other nodes.")

log = logging.getLogger(__name__)


@dataclass
class PartitionHealing(NodeService):
    """`connected` returns the peers to which corosync reports a link."""

    options: Options
    store: LocalStore
    health: StoreHealth
    backend: Backend
    exchange: Exchange
    connected: Callable[[], Set[int]]
    running_guests: Callable[[], Collection[int]]
    has_ha: Callable[[int], bool]
    write_log: Callable[[str], None]
    changed: Callable[[], None]
    on_version: Callable[[int], None]  # another host has this higher version of corosync.conf
    shown: PartialPartition | None = field(default=None, init=False)
    _policy: Withdrawal | None = field(default=None, init=False)
    _was_connected: bool = field(default=False, init=False)
    _unstable_ticks: int = field(default=0, init=False)
    _is_marked: bool = field(default=False, init=False)
    _recent: deque[PartialPartition | None] = field(default_factory=lambda: deque(maxlen=withdrawal.SETTLE_TICKS))

    @property
    def _marker(self) -> Path:
        """Keeps the node withdrawn after a restart, such as a watchdog's reset. Deleting it makes the node rejoin."""
        return self.options.state_dir / "withdrawn"

    async def startup(self) -> None:
        self._is_marked = self._marker.exists()
        self.store.suspension = REASON if self._is_marked else ""

    async def watch(self) -> None:
        while self.options.engine == "corosync":
            document = self._document()
            if self.store.suspension and self.store.is_open and (document is None or self._is_overridden()):
                self._policy = None
                self._rejoin()
            if document is None:
                self._policy = None
                self.exchange.close()
            else:
                await self._tick(document)
            self._show(document)
            await asyncio.sleep(withdrawal.tick_s(timing_of(document).change_s) if document else IDLE_S)

    async def close(self) -> None:
        self.exchange.close()

    def _document(self) -> Document | None:
        """None while this node takes no part. A link change on trial has its own rollback.

        The store of a withdrawn node is outdated, but its host's file follows the members'."""
        store = self.store
        if not store.is_open or store.document() is None or not store.is_listed or store.tree.find(trial.PATH):
            return None
        files = filter(None, (store.document(), store.own_copy()))
        document = versions.newest(*(each for each in files if versions.entry_of(each, store.node_id())))
        if document is None or len(document.nodes()) < NODES_MIN:
            return None
        return document if withdrawal.is_enabled(store.tree.read(OPTIONS) or b"") else None

    def _is_overridden(self) -> bool:
        return not self.store.connection.idle or (self._is_marked and not self._marker.exists())

    async def _tick(self, document: Document) -> None:
        me, votes = self.store.node_id(), {node.node_id: node.votes for node in document.nodes()}
        committed, local = self.store.document() or document, self.store.own_copy() or document
        await self.exchange.configure(local, me)  # the probes go where corosync's packets go
        if self._policy is None or self._policy.links.node_id != me:
            self._policy = Withdrawal(Connectivity(me), is_active=bool(self.store.suspension))
        policy, links = self._policy, self._policy.links
        self.exchange.receive(links)
        self._track_corosync()
        standing = self._standing(votes.get(me, 0), committed, local)
        links.tick(votes.keys() - {me}, self.connected(), standing, now_ms(), policy.is_active)
        self.exchange.send(links)
        highest = max(each.standing.host_version for each in links.fresh())
        if local != committed and highest > local.config_version:  # a file that is merely outdated needs the content
            self.on_version(highest)
        policy.step(electorate.needed(votes))
        # An administrator or systemd may start corosync again.
        if policy.is_active and (not self.store.suspension or self.backend.running_pid() is not None):
            await self._withdraw()
        elif self.store.suspension and not policy.is_active:
            self._rejoin()

    def _track_corosync(self) -> None:
        is_connected = self.store.connection.connected
        has_exited = self._was_connected and not is_connected and not self.store.suspension
        self._unstable_ticks = STABLE_TICKS if has_exited else max(self._unstable_ticks - is_connected, 0)
        self._was_connected = is_connected

    def _standing(self, votes: int, committed: Document, local: Document) -> Standing:
        guests, is_witness = self.running_guests(), roles.is_witness(self.store.tree, self.options.name)
        return Standing(
            votes=0 if self.health.trouble else votes,
            ha_guests=sum(map(self.has_ha, guests)),
            guests=len(guests),
            is_witness=is_witness,
            config_version=committed.config_version if local == committed else UNCOMMITTED,
            is_stable=bool(self.store.suspension) or (self._was_connected and not self._unstable_ticks),
            is_writable=self.store.replica.writable,
            host_version=local.config_version,
        )

    async def _withdraw(self) -> None:
        log.warning("%s", REASON)
        try:
            await asyncio.gather(self.store.suspend(REASON), self.backend.stop(STOP_S))
            await asyncio.to_thread(replace_durably, self._marker, b"")
            self._is_marked = True
        except QuireError as error:
            log.warning("The withdrawal is incomplete: %s", error.message)
        self.write_log("this node has withdrawn from the cluster because of a partial partition")

    def _rejoin(self) -> None:
        self._is_marked = False
        try:
            self._marker.unlink(missing_ok=True)
        except OSError as error:
            log.warning("%s cannot be deleted: %s", self._marker, error.strerror)
        self.store.resume()
        self.write_log("this node has ended its withdrawal")

    def _show(self, document: Document | None) -> None:
        reports = self._policy.links.fresh() if self._policy else []
        names = {node.node_id: node.name for node in document.nodes()} if document else {}
        broken = tuple((names[one], names[other]) for one, other in sorted(withdrawal.broken_links(reports)))
        withdrawn = tuple(sorted(names[each.node_id] for each in reports if each.is_withdrawn))
        shown = PartialPartition(broken, withdrawn) if broken or withdrawn else None
        self._recent.append(shown)
        if shown != self.shown and len(set(self._recent)) == 1:  # the reports disagree briefly when a node returns
            self.shown = shown
            self.changed()
