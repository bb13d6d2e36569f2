"""This node's store: its disk, replica, driver and engine connection.

All four are replaced when the node founds, joins or leaves a cluster. A standalone node uses `StandaloneEngine`.
"""

from __future__ import annotations

import asyncio
import logging
import uuid
from collections.abc import Callable
from dataclasses import replace
from functools import lru_cache
from pathlib import Path

from cluster.corosync import conf
from cluster.engine.base import Engine, EngineEvent, EngineLost
from cluster.engine.standalone import StandaloneEngine
from cluster.errors import QuireError, Unavailable
from cluster.membership.keys import is_activating
from cluster.message import Message
from cluster.model import Node
from cluster.node.engine.configuration import ActiveConfiguration
from cluster.node.engine.connection import Connection, NoService, Service
from cluster.node.lifecycle import NodeService
from cluster.node.membership.tombstones import removed_entries, was_removed
from cluster.node.polling import until
from cluster.node.signals import Signal
from cluster.node.status.messages import GROUP
from cluster.node.store.driver import Driver, Histories
from cluster.node.store.opening import STANDALONE_NODE_ID, open_blank, open_store
from cluster.node.store.operations import changed_paths
from cluster.replica.effects import Committed
from cluster.replica.events import ViewLost
from cluster.replica.machine import CONFIGURATION, DurableState
from cluster.replica.phases import Phase
from cluster.replica.replica import Replica
from cluster.replica.tree import Tree
from cluster.store import disk as store
from cluster.store import lineage as lineages
from cluster.store.base import Disk
from cluster.store.mark import Mark

TRIM_EVERY_S = 600.0
RESTART_STOP_S = 2.0  # corosync cannot exit cleanly without a working ring
WRITABLE_TIMEOUT_S = 10.0
STOPPED = Message("corosync was stopped.")

log = logging.getLogger(__name__)
_parsed = lru_cache(maxsize=4)(conf.parse)  # needed at every commit, and rarely changes


class LocalStore(NodeService):
    """Call `open` first. The attributes are replaced whenever the store is reopened, so do not cache them."""

    disk: Disk
    replica: Replica
    driver: Driver
    connection: Connection

    def __init__(
        self,
        name: str,
        path: Path,
        make_engine: Callable[[int], tuple[Engine, Service]],
        make_histories: Callable[[int], Histories],
        contact: Callable[[], str],
        own_configuration: Path,
    ) -> None:
        self.path, self._name, self._own_configuration = path, name, own_configuration
        self._make_engine, self._make_histories, self._contact = make_engine, make_histories, contact
        self.is_open = False
        self._reopening = asyncio.Lock()
        self.suspension = ""  # why the engine is kept disconnected
        self.opened: Signal[[Disk, Replica]] = Signal()
        self.committed: Signal[[tuple[Committed, ...], bool]] = Signal()  # True: the whole tree may have changed
        self.configured: Signal[[]] = Signal()  # the host must have `engine_document` for the next reload
        self.phase_changed: Signal[[]] = Signal()
        self.engine_starting: Signal[[]] = Signal()
        self.engine_event: Signal[[EngineEvent]] = Signal()

    def node_id(self) -> int:
        return self.replica.node_id

    def multicast(self, payload: bytes) -> None:
        """To the status group. Raises QuireError."""
        if self.is_open:
            self.connection.engine.multicast(GROUP, payload)

    @property
    def tree(self) -> Tree:
        return self.replica.machine.tree

    @property
    def revision(self) -> list[int]:
        """The epoch and index of the last commit."""
        commit = self.replica.machine.log.commit
        return [commit.epoch, commit.index]

    @property
    def clustered(self) -> bool:
        """Decided by the store's node ID, so that a deleted corosync.conf cannot make a member standalone."""
        return self.replica.blank or self.replica.node_id != STANDALONE_NODE_ID

    def nodes(self) -> tuple[Node, ...]:
        """The effective nodelist, which is empty on a standalone node."""
        document = self.document()
        return document.nodes() if document is not None else ()

    def node_name(self, node_id: int) -> str:
        """For the history, which also has changes by former members, and by this node before it had an ID."""
        fallback = self._name if node_id in (0, self.replica.node_id) else f"node {node_id}"
        return next((node.name for node in self.nodes() if node.node_id == node_id), fallback)

    def document(self) -> conf.Document | None:
        """The committed corosync.conf, or the last one that could be read; None on a stand-alone node."""
        return self._configuration().document

    def own_copy(self) -> conf.Document | None:
        """The corosync.conf that this host's corosync reads, or None if it is missing or invalid."""
        try:
            return _parsed(text) if (text := self._read_own_copy()) else None
        except (QuireError, OSError):
            return None

    def departing(self) -> tuple[Node, ...]:
        """The nodes that are no longer listed, until their votes are dropped, for which they may be needed."""
        electorate, listed = self.replica.machine.electorate, {node.node_id for node in self.nodes()}
        if electorate.keys() <= listed or not listed:
            return ()
        local = self.own_copy()
        known = {node.node_id: node for node in (*removed_entries(self.tree), *(local.nodes() if local else ()))}
        return tuple(known[node_id] for node_id in sorted(known.keys() & (electorate.keys() - listed)))

    @property
    def is_departing(self) -> bool:
        return any(node.node_id == self.replica.node_id for node in self.departing())

    def engine_document(self) -> conf.Document | None:
        """The corosync.conf that belongs on the hosts: the committed one, unless it would cut off a departing node."""
        return (self.own_copy() if self.departing() else None) or self.document()

    @property
    def configuration_fault(self) -> str:
        """An error message if the committed corosync.conf is invalid, otherwise empty."""
        return self._configuration().fault

    @property
    def is_listed(self) -> bool:
        """Whether this node is in the effective nodelist. An entry with its ID but another name counts, unless the node
        was removed or has lost its directory."""
        own, tree = self._configuration().own, self.tree
        if own is None or own.name == self._name:
            return own is not None
        return tree.find(f"nodes/{self._name}") is not None and not was_removed(tree, self._name)

    def _configuration(self) -> ActiveConfiguration:
        text = self.tree.read(CONFIGURATION)
        if self.clustered and not (text is None and self.replica.blank):
            self._held.update(text)
        return self._held

    # --- lifecycle ----------------------------------------------------------------------------------------------------

    def open(self) -> None:
        """Open the store, or create a standalone one. Raises StoreDamaged or Unavailable."""
        self._attach(*open_store(self.path, even_if_full=True))

    def _attach(self, disk: Disk, durable: DurableState) -> None:
        self.disk, self.damage = disk, ""
        self._held = ActiveConfiguration(self._name, durable.node_id, self._read_own_copy)
        self.replica = Replica(durable, votes_of, self._contact())
        self.opened.emit(disk, self.replica)
        engine: Engine
        service: Service
        if self.clustered:
            engine, service = self._make_engine(durable.node_id)
        else:
            engine, service = StandaloneEngine(durable.node_id), NoService()
        histories = self._make_histories(durable.node_id)
        self.driver = Driver(self.replica, self.disk, engine, histories, self._on_commit, self._on_phase)
        self.driver.electorate_changed.connect(self.configured.emit)
        self.connection = Connection(
            engine, service, self._on_engine_event, lambda reason: self.driver.feed(ViewLost(reason))
        )
        self.connection.starting.connect(self.engine_starting.emit)
        self.is_open = True

    async def close(self) -> None:
        """Pending proposals end as UNKNOWN. corosync keeps running."""
        if not self.is_open:
            return
        self.is_open = False
        await self.driver.close()
        await self.connection.close()
        self.engine_event.emit(EngineLost(Message("The store is being closed.")))
        await asyncio.to_thread(self.disk.close)  # waits for the disk

    async def begin(self) -> None:
        """Connect to the engine. A member does so in the background, because corosync may be down."""
        if not self.clustered:
            await self.connection.connect()
        elif self.suspension:
            self._on_engine_event(EngineLost(self.suspension))
        else:
            self.connection.connect_in_background()

    async def suspend(self, reason: str) -> None:
        """Disconnect until `resume`."""
        self.suspension = reason
        await self.connection.disconnect(stop_service=False)
        self._on_engine_event(EngineLost(reason))

    async def stop_engine(self, reason: str = STOPPED) -> None:
        """Waits for `reopen`, whose new connection would start corosync again."""
        async with self._reopening:
            await self._stop_engine(reason)

    async def stop_if_failed(self) -> None:
        """The store's recovery starts corosync again."""
        async with self._reopening:
            if self.replica.phase is Phase.FAILED:
                await self._stop_engine(STOPPED)

    async def _stop_engine(self, reason: str) -> None:
        await self.connection.disconnect(stop_service=True)
        self._on_engine_event(EngineLost(reason))

    async def restart_engine(self) -> None:
        """corosync reads new addresses only when it starts. A suspended one starts with `resume`."""
        async with self._reopening:  # or this would kill the corosync that a new connection starts
            if self.suspension:
                return
            connection = self.connection
            await connection.disconnect(stop_service=False)
            self._on_engine_event(EngineLost(Message("corosync is restarting.")))
            try:
                await connection.service.stop(RESTART_STOP_S)
            finally:
                connection.connect_in_background()

    def resume(self) -> None:
        self.suspension = ""
        if self.is_listed or self.replica.blank or self.is_departing:
            self.connection.connect_in_background()

    async def watch(self) -> None:
        """Trim the log periodically, which bounds the size of the database."""
        while True:
            await asyncio.sleep(TRIM_EVERY_S)
            self.disk.trim()

    # --- disk failures ------------------------------------------------------------------------------------------------

    def fail(self, reason: str, *, damaged: bool) -> None:
        """Stop writing. With `damaged`, `reopen` quarantines the database."""
        if damaged:
            self.damage = self.damage or reason
        self.driver.fail(reason)

    async def reopen(self) -> None:
        """Reopen the store after a disk failure and rejoin the group. The old replica serves reads until this succeeds.
        Raises StoreDamaged or Unavailable."""
        async with self._reopening:
            await self._reopen()

    async def _reopen(self) -> None:
        old = self.replica
        known = Mark(old.uuid, old.node_id)
        await asyncio.to_thread(self.disk.close)
        opener = (open_blank, self.path, self.damage, known) if self.damage else (open_store, self.path, known)
        disk, durable = await asyncio.to_thread(*opener)
        if self.replica is not old or not self.is_open:
            disk.close()
            raise Unavailable("The store was replaced while it was being reopened.")
        if durable.blank:  # serve the old, verified tree until the synchronization completes
            durable = replace(durable, snapshot=old.machine.snapshot(), suffix=tuple(old.machine.log.suffix))
        await self.driver.close()
        await self.connection.close()
        self.engine_event.emit(EngineLost(Message("The store is being reopened.")))
        self._attach(disk, durable)
        await self.begin()
        self._on_commit((), True)

    # --- changes of lineage -------------------------------------------------------------------------------------------

    async def found(self, lineage: str, node_id: int, votes: int) -> None:
        """Become the first member of a new cluster, keeping the tree."""
        await self.close()
        lineages.found(self.path, lineage, node_id, votes)
        self.open()

    async def separate(self, without: Callable[[str], bool], rewrite: lineages.Rewrite) -> None:
        """Become standalone, deleting the paths that `without` selects and applying `rewrite` in the same change."""
        await self.close()
        lineages.separate(self.path, str(uuid.uuid4()), STANDALONE_NODE_ID, without, rewrite)
        self.open()
        await self._begin_standalone()
        self._on_commit((), True)

    async def adopt(self, lineage: str, node_id: int) -> None:
        """Erase the store, so that it synchronizes from the cluster `lineage`."""
        await self.close()
        lineages.blank(self.path, lineage, node_id)
        self.open()

    async def restore(self, backup: Path) -> None:
        await self.close()
        store.restore(self.path, backup)
        self.open()
        if not self.clustered:
            await self._begin_standalone()
        self._on_commit((), True)

    async def _begin_standalone(self) -> None:
        """Wait until the store is writable, because only then is its whole log applied. Raises Unavailable."""
        await self.begin()
        await until(lambda: self.replica.writable, WRITABLE_TIMEOUT_S, "This node's own store did not open.")

    def _read_own_copy(self) -> bytes | None:
        return self._own_configuration.read_bytes() if self._own_configuration.exists() else None

    def _on_commit(self, changes: tuple[Committed, ...], whole: bool) -> None:
        # A host whose corosync.conf cannot be reloaded would keep the old key, and leave the ring.
        if whole or CONFIGURATION in changed_paths(changes) or is_activating(self.tree):
            self.configured.emit()
        self.committed.emit(changes, whole)

    def _on_phase(self) -> None:
        log.info("The store is %s. %s", self.replica.phase.value, self.replica.reason)
        self.phase_changed.emit()

    def _on_engine_event(self, event: EngineEvent) -> None:
        self.driver.on_engine_event(event)
        self.engine_event.emit(event)


def votes_of(text: bytes) -> dict[int, int]:
    """Node id → votes in a corosync.conf; empty when it cannot be read, which leaves the electorate as it is."""
    try:
        return {node.node_id: node.votes for node in _parsed(text).nodes()}
    except QuireError as error:
        log.warning("The corosync.conf in the store cannot be read: %s", error.message)
        return {}
