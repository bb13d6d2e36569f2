"""The test's files in the store, and the watch that cleans up after a test that has ended in any way.

The run's record is also the cluster-wide lock. Each temporary VM has an entry from before its creation until after its
deletion, so any node can tell what is left, and that it belongs to a test.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
import time
from collections.abc import Awaitable, Callable
from functools import lru_cache
from typing import Any, TypeVar
from weakref import WeakValueDictionary

import msgspec

from cluster import codec
from cluster.control.acceptance_requests import AcceptanceRun, CleanUpAcceptanceTest
from cluster.control.request import Request
from cluster.errors import Conflict, NotFound, QuireError, TaskFailed
from cluster.message import Message
from cluster.model import ClusterState
from cluster.node.guests.config.files import TEMPORARY
from cluster.node.lifecycle import NodeService
from cluster.node.proposals import propose
from cluster.node.store.api_store import ApiStore
from cluster.node.store.local_store import LocalStore
from cluster.node.tasks.task_runner import TaskRunner
from cluster.replica.operations import AnyOperation, Mkdir, Remove, Write
from cluster.replica.tree import Tree
from cluster.replication.records import unchanged

R = TypeVar("R")
PATH = "acceptance-test/run.json"
LOOK_S, RETRY_MAX_S = 3.0, 3600.0
ABSENT_S = 30.0  # a node that has just booted sees the others as offline at first

log = logging.getLogger(__name__)


class Aborted(TaskFailed):
    """Ends the whole test, and not only one check."""


class Temporary(msgspec.Struct, frozen=True):
    """`node` created the VM for the test `upid`, and may have backed it up to `backup_storage`."""

    upid: str
    node: str
    backup_storage: str = ""


def name_of(vmid: int) -> str:
    return f"acceptance-test-{vmid}"


class Records(NodeService):
    def __init__(
        self, node: str, store: LocalStore, state: Callable[[], ClusterState | None], tasks: TaskRunner
    ) -> None:
        self.node, self._store, self._state, self._tasks = node, store, state, tasks
        self._turns: WeakValueDictionary[int, asyncio.Lock] = WeakValueDictionary()
        self._is_attached, self._leader_seen_s = asyncio.Event(), time.monotonic()
        self._own, self._first_try_s, self._next_try_s = list[int](), 0.0, 0.0

    def attach(self, handle: Callable[[type[Request], Request], Awaitable[Any]]) -> None:
        """The test sends the same requests as users do, so it needs the router, which is constructed last."""
        self._handle = handle
        self._is_attached.set()

    async def ask(self, request: Request[R]) -> R:
        response: R = await self._handle(type(request), request)
        return response

    @property
    def tree(self) -> Tree:
        return self._store.tree

    def state(self) -> ClusterState:
        return self._state() or ClusterState(self.node)

    def turn(self, vmid: int) -> asyncio.Lock:
        """Keeps a request that arrives late from creating something during or after the cleanup."""
        return self._turns.setdefault(vmid, asyncio.Lock())

    async def catch_up(self) -> None:
        await self._store.driver.barrier()

    def run(self) -> AcceptanceRun | None:
        """Cached and shared: do not change the result."""
        return _parsed(self._store.tree.read(PATH))

    def running(self) -> str:
        """The running test's UPID, or empty."""
        run = self.run()
        return run["upid"] if run and run["status"] == "running" else ""

    def check_idle(self) -> None:
        if (run := self.run()) and self.running():
            raise Conflict(Message("An acceptance test is already running on {node}.", node=run["node"]))

    async def begin(self, run: AcceptanceRun) -> None:
        await self._write(self.check_idle, Mkdir(TEMPORARY, parents=True), Write(PATH, codec.pack_json(run)))

    async def save(self, run: AcceptanceRun) -> None:
        await self._write(lambda: self._check_running(run["upid"]), Write(PATH, codec.pack_json(run)))

    async def add(self, vmid: int, entry: Temporary) -> None:
        write = Write(f"{TEMPORARY}/{vmid}", codec.to_json(entry), create=True)
        await self._write(lambda: self._check_running(entry.upid), write)

    async def remove(self, vmid: int) -> None:
        await propose(ApiStore(self._store), lambda: [Remove(f"{TEMPORARY}/{vmid}", missing_ok=True)])

    def entries(self) -> dict[int, Temporary]:
        found, tree = {}, self._store.tree
        for each in tree.listing(TEMPORARY) or ():
            with contextlib.suppress(msgspec.MsgspecError, ValueError):  # not written by a test
                found[int(each.name)] = codec.unpack_json(tree.read(f"{TEMPORARY}/{each.name}") or b"", Temporary)
        return found

    def leftovers(self) -> list[int]:
        running = self.running()
        return sorted(vmid for vmid, entry in self.entries().items() if entry.upid != running)

    def owner(self, vmid: int) -> str:
        """The node that has to delete the VM or its backup. Empty once the entry is gone."""
        if (entry := self.entries().get(vmid)) is None:
            return ""
        guest = self._store.tree.guests.get(vmid)
        node = guest.node if guest else entry.node
        return node if guest or self.state().node(node) else self.node

    async def watch(self) -> None:
        await self._is_attached.wait()
        while True:
            await asyncio.sleep(LOOK_S)
            try:
                await self.look()
            except (QuireError, OSError) as error:
                log.warning("Cannot clean up after the acceptance test yet: %s", error)

    async def look(self) -> None:
        is_writable = self._store.is_open and self._store.replica.writable
        run = self.run() if is_writable and self.running() else None
        leader = self.state().node(run["node"]) if run else None
        if run is None or (leader and leader.online):
            self._leader_seen_s = time.monotonic()
        if run and self._is_abandoned(run):
            with contextlib.suppress(Aborted):  # another node was faster
                await self.save({**run, "status": "interrupted"})
        if is_writable:
            await self._clean_up([each for each in self.leftovers() if self.owner(each) == self.node])

    async def _clean_up(self, own: list[int]) -> None:
        """The pauses grow, because each attempt may be a failed task that raises an alert."""
        now_s = time.monotonic()
        if own != self._own:
            self._own, self._first_try_s, self._next_try_s = own, now_s, now_s
        if own and now_s >= self._next_try_s:
            self._next_try_s = now_s + min(now_s - self._first_try_s, RETRY_MAX_S)
            await self.ask(CleanUpAcceptanceTest())

    def _is_abandoned(self, run: AcceptanceRun) -> bool:
        if run["node"] != self.node:
            return time.monotonic() - self._leader_seen_s > ABSENT_S
        try:
            return self._tasks.status(run["upid"]).end_time_s is not None
        except NotFound:
            return True

    def _check_running(self, upid: str) -> None:
        if self.running() != upid:
            raise Aborted(Message("The other nodes ended the test, because this node was unreachable."))

    async def _write(self, check: Callable[[], None], *operations: AnyOperation) -> None:
        def guarded() -> list[AnyOperation]:
            check()
            return [unchanged(self._store.tree, PATH), *operations]

        await propose(ApiStore(self._store), guarded)


@lru_cache(maxsize=1)
def _parsed(data: bytes | None) -> AcceptanceRun | None:
    try:
        return codec.unpack_json(data, AcceptanceRun) if data else None
    except (msgspec.MsgspecError, ValueError):
        return None
