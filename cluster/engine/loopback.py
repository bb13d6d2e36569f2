"""An engine for several nodes on one machine, connected by a relay process (`wire.py`) instead of corosync.

It reads the same corosync.conf and authkey as corosync, and computes quorum itself.
"""

from __future__ import annotations

import asyncio
import contextlib
import os
from collections import deque
from collections.abc import Collection
from dataclasses import replace
from pathlib import Path

from cluster.deadline import time_limit
from cluster.engine import wire_frames as frames
from cluster.engine.base import (
    QUEUE_BYTES_MAX,
    QUEUE_MESSAGES_MAX,
    Delivered,
    Engine,
    EngineLost,
    EngineStatus,
    GroupChanged,
    LinkStats,
    LinkStatus,
    Listener,
    LoadedConfig,
    QuorumChanged,
    check_multicast,
    emit,
)
from cluster.engine.loopback_files import Configuration, RingFile, read_configuration
from cluster.engine.loopback_links import LinkMeter
from cluster.engine.wire_client import WireClient, connect
from cluster.errors import QuireError, Unavailable
from cluster.health.what_if import quorum as votequorum
from cluster.model import Member, RingId

START_TIMEOUT_S = 10.0
RELOAD_TIMEOUT_S = 5.0
RELOAD_TRIES, RELOAD_RETRY_S = 200, 0.05  # for a corosync.conf that another node already has


class LoopbackEngine(Engine):
    """`node` is this node's name or ID in corosync.conf."""

    name = "loopback"

    def __init__(self, conf_path: Path, authkey_path: Path, node: str | int, wire_path: Path) -> None:
        self._conf_path, self._authkey_path, self._node = conf_path, authkey_path, node
        self._wire_path = wire_path.absolute()
        self._ring_file = RingFile(conf_path.parent / "ringid")
        self._on_event: Listener | None = None
        self._client: WireClient | None = None
        self._configuration: Configuration | None = None
        self._ring: frames.Ring | None = None
        self._groups: set[str] = set()
        self._waiting_for_all = True
        self._expected: int | None = None
        self._meter = LinkMeter()
        self._reloads: deque[asyncio.Future[None]] = deque()
        self._reload_task: asyncio.Task[None] | None = None

    async def start(self, on_event: Listener) -> None:
        await self.stop()
        configuration = self._read()
        sequence = self._ring_file.read()
        nodes = sorted(configuration.votes)
        hello = frames.Hello(configuration.key, configuration.node_id, os.getpid(), sequence, nodes)
        client, ring = await connect(self._wire_path, hello, START_TIMEOUT_S)
        self._configuration, self._on_event, self._client = configuration, on_event, client
        self._meter = LinkMeter()
        self._waiting_for_all = True
        self._on_ring(ring)
        client.listen(self._on_frame, self._on_lost)

    async def stop(self) -> None:
        client, reload_task = self._detach()
        if reload_task is not None:
            reload_task.cancel()
            await asyncio.gather(reload_task, return_exceptions=True)
        if client is not None:
            await client.close()

    async def join(self, group: str) -> None:
        client = self._connected()
        if group not in self._groups:
            self._groups.add(group)
            client.send(frames.Join(group))

    async def leave(self, group: str) -> None:
        if self._client is not None and group in self._groups:
            self._groups.discard(group)
            self._client.send(frames.Leave(group))

    def multicast(self, group: str, payload: bytes) -> None:
        client = self._connected()
        is_full = client.queued >= QUEUE_MESSAGES_MAX or client.queued_bytes >= QUEUE_BYTES_MAX
        check_multicast(group, payload, self._groups, is_full=is_full)
        self._meter.on_sent()
        client.send(frames.Send(group, payload))

    async def reload(self) -> None:
        client = self._connected()
        version = self._read().version
        done: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        self._reloads.append(done)
        client.send(frames.Reload(version))
        try:
            async with time_limit(RELOAD_TIMEOUT_S):
                await done
        except TimeoutError:
            raise Unavailable("The wire did not pass on that the configuration changed.") from None

    async def status(self) -> EngineStatus:
        configuration, ring = self._configuration, self._ring
        if self._client is None or configuration is None or ring is None:
            return EngineStatus(running=False)
        changed = self._quorum(ring, configuration)
        return EngineStatus(
            running=True,
            node_id=configuration.node_id,
            configuration=LoadedConfig(configuration.version),
            ring=changed.ring,
            nodes=changed.nodes,
            quorum=changed.quorum,
            votes={node_id: configuration.votes.get(node_id, 0) for node_id in ring.nodes},
            links=tuple(
                LinkStatus(peer, link, peer in ring.nodes)
                for peer, links in sorted(configuration.links.items())
                if peer != configuration.node_id
                for link in links
            ),
        )

    async def measure(self, wanted: Collection[tuple[int, int]]) -> LinkStats:
        configuration = self._configuration
        if self._client is None or configuration is None:
            return LinkStats()
        links = configuration.links
        return self._meter.stats(
            {pair: links[pair[0]][pair[1]] for pair in wanted if pair[1] in links.get(pair[0], {})}
        )

    def expect(self, votes: int | None) -> None:
        """Override this node's expected votes until the configuration changes. None restores the configured ones."""
        self._expected = votes
        self._report_quorum()

    def _connected(self) -> WireClient:
        if self._client is None:
            raise Unavailable("The engine is not connected to the wire.")
        return self._client

    def _detach(self) -> tuple[WireClient | None, asyncio.Task[None] | None]:
        """Stop emitting immediately. Returns the connection and the task, which the caller must end."""
        client, reload_task = self._client, self._reload_task
        self._on_event = self._client = self._reload_task = self._ring = None
        self._groups = set()
        while self._reloads:
            if not (reload := self._reloads.popleft()).done():
                reload.set_exception(Unavailable("The engine stopped before the reload was passed on."))
        return client, reload_task

    # --- incoming frames ----------------------------------------------------------------------------------------------

    def _on_frame(self, message: frames.FromWire) -> None:
        match message:
            case frames.Message(group, node_id, pid, payload):
                if self._configuration is not None and (node_id, pid) == (self._configuration.node_id, os.getpid()):
                    self._meter.on_delivered()
                emit(self._on_event, Delivered(group, Member(node_id, pid), payload))
            case frames.View(group, sequence, representative, members):
                listed = tuple(Member(node_id, pid) for node_id, pid in members)
                emit(self._on_event, GroupChanged(group, RingId(sequence, representative), listed))
            case frames.Ring():
                self._on_ring(message)
            case frames.Reloaded(version):
                self._on_reload(version)

    def _on_lost(self, reason: str) -> None:
        on_event = self._on_event
        _, reload_task = self._detach()
        if reload_task is not None:
            reload_task.cancel()
        if on_event is not None:
            on_event(EngineLost(reason))

    def _on_ring(self, ring: frames.Ring) -> None:
        self._ring_file.save(ring.sequence)
        self._meter.on_ring(ring.nodes)
        self._ring = ring
        self._report_quorum()

    def _report_quorum(self) -> None:
        if self._ring is not None and self._configuration is not None:
            emit(self._on_event, self._quorum(self._ring, self._configuration))

    def _quorum(self, ring: frames.Ring, configuration: Configuration) -> QuorumChanged:
        votes, options = configuration.votes, configuration.options
        if self._expected is not None:
            options = replace(options, expected_votes=self._expected)
        self._waiting_for_all = votequorum.still_waiting(votes, ring.nodes, options, self._waiting_for_all)
        quorum = votequorum.decide(votes, ring.nodes, options, self._waiting_for_all)
        return QuorumChanged(RingId(ring.sequence, ring.representative), tuple(ring.nodes), quorum)

    # --- configuration ------------------------------------------------------------------------------------------------

    def _read(self) -> Configuration:
        return read_configuration(self._conf_path, self._authkey_path, self._node)

    def _on_reload(self, version: int) -> None:
        if not self._load(version) and (self._reload_task is None or self._reload_task.done()):
            self._reload_task = asyncio.get_running_loop().create_task(self._retry_load(version))
        if self._reloads and not (reload := self._reloads.popleft()).done():  # its caller may have timed out
            reload.set_result(None)

    def _load(self, version: int) -> bool:
        """Load the configuration on disk. Returns False if it is unreadable or older than `version`."""
        configuration = None
        with contextlib.suppress(QuireError):
            configuration = self._read()
        if configuration is None or self._client is None:
            return False
        if configuration != self._configuration:
            if self._configuration is not None and configuration.key != self._configuration.key:
                self._client.send(frames.Rekeyed(configuration.key))
            self._configuration, self._expected = configuration, None
            self._client.send(frames.Configured(sorted(configuration.votes)))
            self._report_quorum()
        return configuration.version >= version

    async def _retry_load(self, version: int) -> None:
        """The reload request can arrive before this node has written the file."""
        for _ in range(RELOAD_TRIES):
            await asyncio.sleep(RELOAD_RETRY_S)
            if self._load(version):
                return
