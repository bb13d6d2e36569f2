"""A pretended node: a real replica of the store in memory, and a voice in the status group with invented figures.

It answers no web requests; what it says of itself is made up by `figures.py`. When it lives and dies is `events.py`.
"""

from __future__ import annotations

import asyncio
import contextlib
import hashlib
import time
from collections.abc import Coroutine
from typing import Protocol

from cluster import version
from cluster.availability.timing import Timing
from cluster.engine.base import EngineEvent, GroupChanged
from cluster.engine.simulated import SimulatedEngine
from cluster.engine.simulated_network import SimulatedNetwork
from cluster.errors import QuireError, Unavailable
from cluster.hypervisor.simulated import address_of
from cluster.model import LinkState, Node
from cluster.network.sdn.applied import applied
from cluster.network.vnets.report import simulated_report
from cluster.node.engine.connection import Connection, NoService
from cluster.node.guest_networks.messages import VnetsReported
from cluster.node.simulation.availability import PeerAgent
from cluster.node.simulation.figures import Host
from cluster.node.simulation.guests import PeerGuests
from cluster.node.simulation.storages import states
from cluster.node.status.messages import (
    GROUP,
    Announcement,
    Linked,
    LogEntry,
    Logged,
    Machines,
    Sampled,
    Stored,
    encode,
)
from cluster.node.store.driver import Driver
from cluster.node.store.local_store import votes_of
from cluster.replica.effects import Fetch
from cluster.replica.events import HistoryFetched
from cluster.replica.replica import Replica
from cluster.replica.snapshot import Snapshot
from cluster.replica.tree import Tree
from cluster.storage.definition import PATH as STORAGES
from cluster.storage.definition import storages
from cluster.store.memory import MemoryDisk

INFORMATION = 6  # syslog's priority
PORT = 8006
LEFT_S = 600 * 86400.0  # until a pretended certificate ends


class SimulatedCluster(Protocol):
    """The part of `World` that its peers and faults use."""

    seed: int
    network: SimulatedNetwork
    names: dict[int, str]
    timing: Timing

    def spawn(self, work: Coroutine[None, None, None]) -> asyncio.Task[None]: ...
    def links_of(self, node_id: int) -> tuple[LinkState, ...]: ...
    async def history(self, wanted: Fetch) -> HistoryFetched: ...
    async def fail_link(self, node_id: int, link: int, for_s: float) -> None: ...


class SimulatedPeer:
    """`rise` and `die`, any number of times."""

    def __init__(self, world: SimulatedCluster, node: Node, snapshot: Snapshot, lineage: str) -> None:
        self.node = node
        self.disk = MemoryDisk(lineage, node.node_id, snapshot, blank=False)
        self.driver: Driver | None = None
        self._world = world
        self.host = Host(node.name, world.seed)
        self._connection: Connection | None = None
        self._members: tuple[object, ...] = ()
        self._entries = 0
        self._since_s = 0.0
        self._guests = PeerGuests(node.name, self._tree, None)
        self._agent: asyncio.Task[None] | None = None

    @property
    def alive(self) -> bool:
        return self.driver is not None

    async def rise(self) -> None:
        if self.alive:
            return
        if self._since_s:  # not its first start
            self._guests = PeerGuests(self.node.name, self._tree, time.time())
        self._since_s = time.time()
        self.disk.cut()
        engine = SimulatedEngine(self._world.network, self.node.node_id)
        replica = Replica(self.disk.load(), votes_of, str(self.node.node_id))
        self.driver = Driver(replica, self.disk, engine, self, lambda changes, whole: None, lambda: None)
        self._connection = Connection(engine, NoService(), self._hear, on_problem=lambda problem: None)
        self._connection.connect_in_background()
        agent = PeerAgent(self.node.name, self.driver, self._guests, self._world.names, self._world.timing)
        self._agent = self._world.spawn(agent.run())

    async def die(self, *, with_host: bool) -> None:
        """The daemon ends; with its host, nobody is told so and the ring breaks."""
        driver, connection = self.driver, self._connection
        if driver is None or connection is None:
            return
        self.driver = self._connection = None
        if self._agent is not None:
            self._agent.cancel()
            await asyncio.wait([self._agent])
        if with_host:
            self._world.network.crash(self.node.node_id)
        await driver.close()
        await connection.disconnect(stop_service=False)

    async def fetch(self, wanted: Fetch) -> HistoryFetched:
        return await self._world.history(wanted)

    # --- its voice ----------------------------------------------------------------------------------------------------

    def tell_figures(self) -> None:
        sample = self.host.sample(time.time())
        self._say(encode(Sampled(sample.time_s, sample.values)))
        self._say(encode(Linked(self._world.links_of(self.node.node_id), None)))
        if self.driver is not None:
            defined = storages(self.driver.replica.machine.tree.read(STORAGES) or b"")
            told = states(defined, self.node.name, self._world.seed, sample.time_s, self._since_s)
            self._say(encode(Stored(told)))
            self._say(encode(VnetsReported(simulated_report(self.node.name, applied(self._tree().read)))))
            guests = self._guests.states(sample.time_s)
            addresses = tuple((each.guest_id, (address_of(each.guest_id, 0),)) for each in guests)
            self._say(encode(Machines(guests, simulated=True, addresses=addresses)))

    def log(self, message: str, tag: str = "quire", priority: int = INFORMATION) -> None:
        self._entries += 1
        entry = LogEntry(self._entries, int(time.time()), priority, tag, 1000, self.node.name, "root@pam", message)
        self._say(encode(Logged((entry,))))

    def _hear(self, event: EngineEvent) -> None:
        if self.driver is not None:
            self.driver.on_engine_event(event)
        if isinstance(event, GroupChanged) and event.group == GROUP and set(event.members) - set(self._members):
            self._members = event.members
            asyncio.get_running_loop().call_soon(self._announce)

    def _announce(self) -> None:
        digest = hashlib.sha256(f"{self._world.seed}/{self.node.name}".encode()).hexdigest().upper()
        fingerprint = ":".join(digest[place : place + 2] for place in range(0, len(digest), 2))
        address = self.node.links[0].address
        self._say(
            encode(Announcement(self.node.name, address, PORT, fingerprint, version.VERSION, time.time() + LEFT_S))
        )

    def _say(self, payload: bytes) -> None:
        if self._connection is not None and self._connection.connected:
            with contextlib.suppress(QuireError):
                self._connection.engine.multicast(GROUP, payload)

    def _tree(self) -> Tree:
        return self.serve()[1].machine.tree

    def serve(self) -> tuple[MemoryDisk, Replica]:
        """What another node fetches history from. Raises Unavailable."""
        if self.driver is None:
            raise Unavailable(f"{self.node.name} is off.")
        return self.disk, self.driver.replica
