"""Tracks this node's storages, measures their usage periodically, and publishes it to all nodes.

Readers get the last measurement, and wait only for the first one after a change of the definition. An unresponsive
storage ties up at most one process (`cluster/process/pool.py`) and does not delay the others.
"""

from __future__ import annotations

import asyncio
import contextlib
import time
from collections.abc import Awaitable, Callable
from dataclasses import asdict, replace
from functools import lru_cache
from typing import Any, Protocol, TypeVar
from weakref import WeakSet

from cluster.deadline import wait_for_event
from cluster.errors import NotFound, Unavailable
from cluster.membership import roles
from cluster.message import Message
from cluster.model import StorageState
from cluster.node.lifecycle import NodeService
from cluster.node.polling import until
from cluster.node.status.messages import Stored
from cluster.node.status.schedule import BEAT_S, until_beat_s
from cluster.node.storage.history import UsageHistory
from cluster.node.waiting_clients import is_client_waiting
from cluster.process.pool import SILENT
from cluster.storage import definition
from cluster.storage.definition import Storage
from cluster.storage.usage import Usage

T = TypeVar("T")
SLOW_S, SILENT_S = 0.2, 1.3
SETTLE_S = 6.0  # for the first measurement, which mounts a share and creates the directories

_defined = lru_cache(maxsize=2)(definition.storages)  # asked for with every request, and it rarely differs


class Looks(Protocol):
    """One storage that is measured again and again."""

    async def usage(self) -> Usage:
        """Raises Unavailable with the reason, within a few seconds."""

    async def close(self) -> None: ...


class Lockout(Protocol):
    """Keeps a former member away from the storages of its cluster."""

    def obstacle(self, storage: str) -> str: ...

    async def confirm_membership(self, storage: str) -> None: ...


class StorageWatch(NodeService):
    """`data` gives the committed `storage.cfg`, `local_path` is where this node has `local`.

    `with_secrets` completes a storage for a worker process."""

    def __init__(
        self,
        node: str,
        local_path: str,
        data: Callable[[], bytes | None],
        say: Callable[[Stored], None],
        look: Callable[[Storage], Looks],
        with_secrets: Callable[[Storage], Storage],
        history: UsageHistory,
        is_witness: Callable[[], bool],
        lockout: Lockout,
    ) -> None:
        self._lockout, self._had_lockout = lockout, False
        self.with_secrets, self.history, self.is_witness = with_secrets, history, is_witness
        self._node, self._local_path, self._data, self._say, self._look = node, local_path, data, say, look
        self._looks: dict[str, tuple[Storage, Looks]] = {}
        self._looking: dict[str, asyncio.Task[None]] = {}
        self._overdue: WeakSet[asyncio.Task[None]] = WeakSet()  # measurements that have outlasted a request
        self._states: dict[str, StorageState] = {}
        self._measured: dict[str, Storage] = {}  # the definition that each state was measured with
        self._read: bytes | None = None
        self._redefined_s, self._is_watching = 0.0, False
        self._changed = asyncio.Event()
        self._is_to_be_told = False

    # --- what there is ----------------------------------------------------------------------------------------------

    def all(self) -> tuple[Storage, ...]:
        return _defined(self._data() or b"", self._local_path)

    def enabled(self) -> list[Storage]:
        """On this node."""
        defined = () if self.is_witness() else self.all()
        return [each for each in defined if not each.disabled and each.is_for(self._node)]

    def one(self, name: str) -> Storage:
        """Raises NotFound."""
        found = next((each for each in self.all() if each.name == name), None)
        if found is None:
            raise NotFound(f"storage '{name}' does not exist")
        return found

    def here(self, name: str) -> Storage:
        """A storage that is usable on this node now. Raises NotFound, or Unavailable with the reason."""
        found = self.one(name)
        if self.is_witness():
            raise self._unavailable(name, roles.runs_no_guests(self._node))
        if found.disabled:
            raise Unavailable(f"storage '{name}' is disabled")
        if not found.is_for(self._node):
            raise Unavailable(f"storage '{name}' is not available on node '{self._node}'")
        if not found.is_used:
            raise Unavailable(f"storage '{name}' has the unsupported type {found.kind}")
        if reason := self.locked_out(name):
            raise self._unavailable(name, reason)
        state = self._states.get(name)
        if state is not None and not state.active:
            raise self._unavailable(name, state.reason)
        return found

    def locked_out(self, name: str) -> str:
        """The reason, or empty."""
        return self._lockout.obstacle(name)

    async def check_changeable(self, name: str) -> None:
        """Before deleting or overwriting data. Raises NotFound, Unavailable."""
        self.here(name)
        await self._lockout.confirm_membership(name)

    async def while_responding(self, name: str, work: Callable[[], Awaitable[T]]) -> T:
        """If a client is waiting, a shared storage that has just gone silent fails the work within two seconds."""
        if not self._is_urgent(name):
            return await work()
        self._check_not_overdue(name)
        working: asyncio.Future[T] = asyncio.ensure_future(work())
        try:
            while not (await asyncio.wait([working], timeout=SLOW_S))[0]:
                await self.check_responding(name, working)
            return working.result()
        finally:
            working.cancel()

    async def check_responding(self, name: str, *unless: asyncio.Future[Any]) -> None:
        """If a client is waiting, measure a shared storage now. Raises Unavailable, unless one of these ends first."""
        if not self._is_urgent(name):
            return
        self.here(name)
        self._check_not_overdue(name)
        measuring = self._start_measuring(name)
        await asyncio.wait([measuring, *unless], timeout=SILENT_S, return_when=asyncio.FIRST_COMPLETED)
        if not any(each.done() for each in unless):
            self._overdue.add(measuring)
            self._check_not_overdue(name)
            self.here(name)

    async def settled(self, name: str) -> None:
        """Waits for the first measurement of a storage that was just added or changed."""
        if self._is_watching and self._is_unmeasured(name):
            self._changed.set()
            with contextlib.suppress(Unavailable):
                await until(lambda: not self._is_unmeasured(name), SETTLE_S, "")

    def settling_s(self) -> float:
        """How much longer the nodes may need to report on the last change of `storage.cfg`."""
        return max(0.0, self._redefined_s + SETTLE_S - time.monotonic())

    def _is_unmeasured(self, name: str) -> bool:
        wanted = (each for each in self.enabled() if each.name == name and each.is_used)
        return any(self.with_secrets(each) != self._measured.get(name) for each in wanted)

    async def refresh(self, name: str) -> None:
        """Measure a directory storage now, because its disk may just have been unmounted."""
        if name in self._looks and self._looks[name][0].kind == "dir":
            await asyncio.wait([self._start_measuring(name)])

    def _is_urgent(self, name: str) -> bool:
        return is_client_waiting() and name in self._looks and self._looks[name][0].shared

    def _check_not_overdue(self, name: str) -> None:
        """A page that makes several calls waits only once."""
        measuring = self._looking.get(name)
        if measuring is not None and measuring in self._overdue and not measuring.done():
            raise self._unavailable(name, SILENT)

    def state(self, name: str) -> StorageState | None:
        return self._states.get(name)

    def _unavailable(self, name: str, reason: str) -> Unavailable:
        return Unavailable(
            Message(
                "storage '{name}' is not available on node '{node}'. {reason}",
                name=name,
                node=self._node,
                reason=reason,
            )
        )

    def room(self, name: str) -> int | None:
        """The free bytes at the last measurement."""
        state = self._states.get(name)
        return state.available if state is not None and state.active else None

    def size(self, name: str) -> int | None:
        """The total bytes at the last measurement."""
        state = self._states.get(name)
        return state.total if state is not None and state.active else None

    # --- measuring --------------------------------------------------------------------------------------------------

    def committed(self) -> None:
        """Applies a changed `storage.cfg`, a lifted lockout, or a newly accepted restic repository, immediately."""
        repositories = (each for each, _ in self._looks.values() if definition.REPOSITORY in each.properties)
        if is_redefined := self._data() is not self._read:
            self._redefined_s = time.monotonic()
        if is_redefined or any(self.with_secrets(each) != each for each in repositories):
            self._changed.set()
        if self._had_lockout and not any(map(self.locked_out, self._looks)):
            self._had_lockout = False
            self._changed.set()

    def tell(self) -> None:
        """Publishes all states, once for all changes in this iteration of the event loop."""
        if not self._is_to_be_told:
            self._is_to_be_told = True
            asyncio.get_running_loop().call_soon(self._tell)

    async def watch(self) -> None:
        saving = asyncio.create_task(self.history.archive.watch())
        self._is_watching = True
        try:
            while True:
                self._changed.clear()
                await self._begin()
                await wait_for_event(self._changed, until_beat_s(BEAT_S, time.time()))
        finally:
            self._is_watching = False
            saving.cancel()
            for name in list(self._looks):
                await self._drop(name)

    async def close(self) -> None:
        await self.history.archive.close()

    async def _begin(self) -> None:
        self._read = self._data()
        wanted = {each.name: self.with_secrets(each) for each in self.enabled() if each.is_used}
        for name, (storage, _) in list(self._looks.items()):
            if wanted.get(name) != storage:
                await self._drop(name, is_replaced=name in wanted)
        if self._read:  # a store that is being recovered is empty
            self.history.retain(each.name for each in self.all())
        for name, storage in wanted.items():
            if name not in self._looks:
                self._looks[name] = (storage, self._look(storage))
            self._start_measuring(name)

    def _start_measuring(self, name: str) -> asyncio.Task[None]:
        if name not in self._looking or self._looking[name].done():
            self._looking[name] = asyncio.create_task(self._measure(*self._looks[name]))
        return self._looking[name]

    async def _drop(self, name: str, *, is_replaced: bool = False) -> None:
        """An active storage whose settings have changed stays active until it is measured again."""
        look = self._looks.pop(name)[1]
        if (task := self._looking.pop(name, None)) is not None:
            task.cancel()
            await asyncio.gather(task, return_exceptions=True)
        await look.close()
        self._measured.pop(name, None)
        if (state := self._states.get(name)) is not None and not (is_replaced and state.active):
            del self._states[name]
            self.tell()

    async def _measure(self, storage: Storage, look: Looks) -> None:
        name = storage.name
        before, now_s = self._states.get(name), time.time()
        try:
            if reason := self.locked_out(name):  # measuring would mount it
                self._had_lockout = True
                raise Unavailable(reason)
            usage = await look.usage()
            days = await self.history.days_until_full(name, usage, now_s)
            state = StorageState(name, True, now_s, **asdict(usage), shared=storage.shared, full_in_days=days)
        except Unavailable as error:
            state = StorageState(name, False, now_s, reason=error.message)
        if before is not None and before.active == state.active:
            state = replace(state, since_s=before.since_s)
        self._measured[name] = storage
        if state != before:
            self._states[name] = state
            self.tell()

    def _tell(self) -> None:
        self._is_to_be_told = False
        self._say(Stored(tuple(self._states[name] for name in sorted(self._states))))
