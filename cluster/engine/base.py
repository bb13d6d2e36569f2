"""The interface to group communication, implemented on corosync, on a local socket and in simulation.

tests/engine/contract.py checks this contract on all three:

1. *Agreed delivery.* A group's members receive messages in the same order. Two members that pass from one view to the
   next together have received the same messages in between (virtual synchrony).
2. *Self-delivery.* A sender receives its own message, at its position in that order.
3. *Membership first.* A member receives a `GroupChanged` that lists it before any message of the group.
4. *Rings.* A new ring causes a `GroupChanged` even if the members are the same. Within a group, a node's ring sequence
   never decreases. Two groups may see a new ring at different times.
5. *Quorum is unordered.* `QuorumChanged` may precede or follow the `GroupChanged` of the same ring.
6. *Loss.* No event follows `EngineLost`. Messages still in flight may or may not have reached other nodes.

The listener runs on the event loop, one event at a time, and must not block. Payloads are opaque to the engine.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Collection
from dataclasses import dataclass
from typing import Protocol

import msgspec

from cluster.errors import Busy, InvalidInput, Unavailable
from cluster.model import Member, Quorum, RingId, TotemState

MESSAGE_SIZE_MAX = (1 << 20) - 4096  # bytes; CPG carries 1 MiB - 1 KiB in one piece (cpg_max_atomic_msgsize_get)
QUEUE_MESSAGES_MAX = 1024  # messages accepted by multicast() and not yet taken by the transport
QUEUE_BYTES_MAX = 64 << 20


@dataclass(frozen=True, slots=True)
class GroupChanged:
    """A new view of a group. `members` is sorted."""

    group: str
    ring: RingId
    members: tuple[Member, ...]


class Delivered(msgspec.Struct, frozen=True):
    """A message in agreed order. The transport supplies `sender`, so a payload cannot forge it."""

    group: str
    sender: Member
    payload: bytes


@dataclass(frozen=True, slots=True)
class QuorumChanged:
    """The nodes and the vote count of a ring."""

    ring: RingId
    nodes: tuple[int, ...]
    quorum: Quorum


@dataclass(frozen=True, slots=True)
class EngineLost:
    """The transport has failed, for example because corosync stopped."""

    reason: str


EngineEvent = GroupChanged | Delivered | QuorumChanged | EngineLost
Listener = Callable[[EngineEvent], None]


@dataclass(frozen=True, slots=True)
class LinkStatus:
    peer_node_id: int
    link: int
    connected: bool
    latency_us: int | None = None


@dataclass(frozen=True, slots=True)
class LinkCount:
    """The cumulative counters of one link. Latencies are None before the first pong."""

    peer_id: int
    link: int
    connected: bool
    latency_ave_us: int | None = None
    latency_max_us: int | None = None
    latency_samples: int = 0
    pings: int = 0
    pongs: int = 0
    retries: int = 0
    flaps: int = 0
    mtu: int = 0
    peer_address: str = ""


@dataclass(frozen=True, slots=True)
class LinkStats:
    links: tuple[LinkCount, ...] = ()
    totem: TotemState | None = None


@dataclass(frozen=True, slots=True)
class LoadedConfig:
    """The configuration that the engine has loaded, which may differ from the file."""

    config_version: int = 0  # 0 if unknown
    encrypted: bool | None = None  # None if unknown or not applicable
    cluster_name: str = ""  # corosync keeps it until it restarts


@dataclass(frozen=True, slots=True)
class EngineStatus:
    """A snapshot for status pages and `pvecm status`. No write may depend on it."""

    running: bool
    node_id: int = 0
    ring: RingId | None = None
    nodes: tuple[int, ...] = ()
    quorum: Quorum | None = None
    votes: dict[int, int] | None = None
    links: tuple[LinkStatus, ...] = ()
    devices: dict[int, str] | None = None  # each node's QDevice flags, as corosync-quorumtool prints them
    device_votes: int = 0  # as configured; the last entry of `votes` has those that the QDevice casts
    configuration: LoadedConfig = LoadedConfig()
    unanswered: str = ""  # the reason if the engine is slow or busy; `running` is then False

    @property
    def stopped(self) -> bool:
        return not self.running and not self.unanswered


class Engine(Protocol):
    """Group communication for one node. `name` is `corosync`, `loopback` or `simulated`."""

    name: str

    async def start(self, on_event: Listener) -> None:
        """Connect with the configuration on disk, within 30 s. Raises `Unavailable`."""

    async def stop(self) -> None:
        """Leave every group and disconnect. Never raises; a second call does nothing."""

    async def join(self, group: str) -> None:
        """Join a group; `GroupChanged` follows. Raises `Unavailable`."""

    async def leave(self, group: str) -> None:
        """Leave a group. Never raises."""

    def multicast(self, group: str, payload: bytes) -> None:
        """Queue a message, in FIFO order. Raises `Busy` if the queue is full, `InvalidInput` if it is too large."""

    async def reload(self) -> None:
        """Make every member read its corosync.conf again. Raises `Unavailable`."""

    async def status(self) -> EngineStatus:
        """Never raises: an engine that does not answer within 5 s is reported as `unanswered`."""

    async def configuration(self) -> LoadedConfig:
        """`status().configuration`, which an engine may have a cheaper way to read. Never raises."""
        return (await self.status()).configuration

    async def measure(self, wanted: Collection[tuple[int, int]]) -> LinkStats | None:
        """The counters of the known (peer ID, link) pairs. None while busy, empty after a timeout. Never raises."""


def emit(listener: Listener | None, event: EngineEvent) -> None:
    """Report a listener's exception instead of raising it, which would drop the events that follow."""
    try:
        if listener is not None:
            listener(event)
    except Exception as error:
        context = {"message": f"A listener failed on {type(event).__name__}", "exception": error}
        asyncio.get_running_loop().call_exception_handler(context)


def check_multicast(group: str, payload: bytes, joined: Collection[str], *, is_full: bool) -> None:
    if group not in joined:
        raise Unavailable(f"Nothing can be sent to group {group}: this node is not a member of it now.")
    if len(payload) > MESSAGE_SIZE_MAX:
        raise InvalidInput(f"A message of {len(payload)} bytes is larger than the {MESSAGE_SIZE_MAX} allowed.")
    if is_full:
        raise Busy("Too many messages are waiting to be sent; try again.")
