"""The cluster-wide lock that allows one disruptive Ceph operation at a time.

It is a lease in the store, so it ends by itself if its node never returns. From then on, that node's daemons are down
in Ceph's maps, and the safety rules refuse whatever the lock prevented.
"""

from __future__ import annotations

import asyncio
import contextlib
import time
import uuid
from collections.abc import AsyncIterator, Callable

import msgspec
from msgspec.structs import replace

from cluster import codec
from cluster.ceph import config, downtime, placement, safety
from cluster.ceph.maps import Daemon
from cluster.deadline import wait_for_event
from cluster.errors import Conflict, QuireError
from cluster.message import Message
from cluster.node.guests.config.files import Store
from cluster.node.lifecycle import NodeService
from cluster.node.proposals import propose
from cluster.replica.operations import AnyOperation, Mkdir, Remove, Write
from cluster.replica.tree import Tree
from cluster.replication.records import unchanged

PATH = "ceph/lock.json"
STEP_LEASE_S, DURABLE_LEASE_S = 180, 1800
QUEUE_S, POLL_S, MAINTAIN_S = 600.0, 0.1, 5.0


class Holder(msgspec.Struct, frozen=True):
    owner: str
    purpose: str
    node: str
    renewed: int
    is_durable: bool

    @property
    def lease_s(self) -> int:
        return DURABLE_LEASE_S if self.is_durable else STEP_LEASE_S

    def age_s(self, now_s: float) -> float:
        return abs(now_s - self.renewed)  # a clock that was years ahead must not extend the lease


class Locked(Conflict):
    def __init__(self, holder: Holder) -> None:
        super().__init__(
            Message(
                "Another Ceph operation is in progress on {node}: {purpose}. Wait until it has finished.",
                node=holder.node,
                purpose=holder.purpose,
            )
        )


class CephLock(NodeService):
    """An owner may take the lock again, from any node. `purpose` is shown to users, such as "Reboot".

    `lockout` returns why this node may not change Ceph at all, if so."""

    def __init__(self, node: str, store: Store, now_s: Callable[[], float], lockout: Callable[[], str]) -> None:
        self.lockout = lockout
        self._node, self._store, self._now_s = node, store, now_s
        self._steps: list[str] = []  # the owners that are inside `held`
        self._claims: list[Callable[[str], bool]] = []
        self._changed = asyncio.Event()

    def holder(self) -> Holder | None:
        return holder_of(self._store.tree, self._now_s())

    def check(self, owner: str = "") -> None:
        """Raises Locked if another owner has the lock."""
        if (holder := self.holder()) and holder.owner != owner:
            raise Locked(holder)

    def check_step(self, owner: str = "") -> None:
        """Raises Locked if `held` would refuse instead of waiting, and Conflict on a former member."""
        safety.refuse(self.lockout())
        if (holder := self.holder()) and holder.is_durable:
            self.check(owner)

    def departing(self) -> dict[Daemon, str]:
        """The daemons of the other hosts that reboot or shut down, which a forced request does without the lock."""
        tree = self._store.tree
        nodes = sorted(downtime.read(tree).absences.keys() - {self._node})
        return {daemon: node for node in nodes for daemon in placement.daemons_of(tree, node)}

    async def acquire(self, owner: str, purpose: str) -> None:
        """Holds the lock until `release`, also across a reboot. Raises Locked.

        It expires after DURABLE_LEASE_S, unless it is acquired again or `keep_while` claims it."""
        await self._take(owner, purpose, is_durable=True)

    def keep_while(self, is_needed: Callable[[str], bool]) -> None:
        """The node that acquired the lock last renews it while `is_needed(owner)`."""
        self._claims.append(is_needed)

    async def release(self, owner: str) -> None:
        """Does nothing unless `owner` has the lock."""
        await self._change(lambda found: None if found and found.owner == owner else found)

    @contextlib.asynccontextmanager
    async def held(self, owner: str, purpose: str) -> AsyncIterator[str]:
        """For one step, which ends with this process. Waits for other steps, but not for an `acquire`d lock.

        Yields the owner, which is a new one if `owner` is empty."""
        owner = owner or str(uuid.uuid4())
        self._steps.append(owner)
        try:
            deadline_s = time.monotonic() + QUEUE_S
            while True:
                try:
                    await self._take(owner, purpose, is_durable=False)
                    break
                except Locked:
                    self.check_step(owner)
                    if time.monotonic() > deadline_s:
                        raise
                await asyncio.sleep(POLL_S)
            yield owner
        finally:
            self._steps.remove(owner)
            await self.maintain()

    def committed(self) -> None:
        if self._is_local():
            self._changed.set()

    async def watch(self) -> None:
        while True:
            self._changed.clear()
            await self.maintain()
            if self._is_local():
                await asyncio.sleep(POLL_S)
                await wait_for_event(self._changed, MAINTAIN_S)
            else:
                await self._changed.wait()

    async def maintain(self) -> None:
        """Renews or releases this node's lock. Without quorum, `watch` retries."""
        with contextlib.suppress(QuireError):
            await self._change(self._maintained)

    def _maintained(self, found: Holder | None) -> Holder | None:
        if found is None or found.node != self._node:
            return found
        if found.owner in self._steps or (found.is_durable and any(each(found.owner) for each in self._claims)):
            return self._renewed(found)
        return self.holder() if found.is_durable else None

    async def _take(self, owner: str, purpose: str, *, is_durable: bool) -> None:
        def taken(_found: Holder | None) -> Holder:
            safety.refuse(self.lockout())
            self.check(owner)
            holder = self.holder()
            if holder is None or (is_durable and not (holder.is_durable and holder.node == self._node)):
                return Holder(owner, purpose, self._node, int(self._now_s()), is_durable)
            return self._renewed(holder)

        await self._change(taken)

    async def _change(self, edit: Callable[[Holder | None], Holder | None]) -> None:
        def operations() -> list[AnyOperation]:
            tree = self._store.tree
            if (holder := edit(_read(tree))) == _read(tree):
                return []
            change = Write(PATH, codec.pack_json(holder)) if holder else Remove(PATH)
            return [unchanged(tree, PATH), Mkdir(config.FOLDER, parents=True), change]

        await propose(self._store, operations)

    def _renewed(self, holder: Holder) -> Holder:
        now_s = self._now_s()
        return replace(holder, renewed=int(now_s)) if holder.age_s(now_s) > holder.lease_s / 6 else holder

    def _is_local(self) -> bool:
        found = _read(self._store.tree)
        return found is not None and found.node == self._node


def holder_of(tree: Tree, now_s: float) -> Holder | None:
    """None if the lock is free or its lease has expired."""
    found = _read(tree)
    return found if found and found.age_s(now_s) < found.lease_s else None


def _read(tree: Tree) -> Holder | None:
    data = tree.read(PATH)
    try:
        return codec.unpack_json(data, Holder) if data else None
    except msgspec.DecodeError:
        return None
