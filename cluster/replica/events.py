"""The inputs of a replica. The driver creates them, and `replica.py` responds with effects."""

from __future__ import annotations

from errno import EIO

import msgspec

from cluster.model import Member, RingId
from cluster.replica.log import Entry
from cluster.replica.messages import Point
from cluster.replica.snapshot import Snapshot


class ViewChanged(msgspec.Struct, frozen=True):
    """The `config` group has a new membership. `members` is sorted and includes this node."""

    ring: RingId
    members: tuple[Member, ...]


class ViewLost(msgspec.Struct, frozen=True):
    """The connection to the engine was lost."""

    reason: str


class Delivered(msgspec.Struct, frozen=True):
    """A message, in the agreed order. The engine authenticates `sender`, a node ID."""

    sender: int
    payload: bytes


class Persisted(msgspec.Struct, frozen=True):
    """Every `Persist` effect up to and including this ticket has been flushed."""

    ticket: int


class PersistFailed(msgspec.Struct, frozen=True):
    """A disk write failed, so nothing after the last `Persisted` is reliable. Writers receive `errno`."""

    reason: str
    errno: int = EIO


class HistoryFetched(msgspec.Struct, frozen=True):
    """The response to a `Fetch`. `entries` follow the snapshot or, without one, the shared point `common`."""

    epoch: int
    common: Point | None
    snapshot: Snapshot | None
    entries: tuple[Entry, ...]


class FetchFailed(msgspec.Struct, frozen=True):
    epoch: int
    reason: str


class Proposed(msgspec.Struct, frozen=True):
    """A client requests a change. `body` is the encoded `Command`."""

    request_id: str
    body: bytes


class Expired(msgspec.Struct, frozen=True):
    """The deadline of a proposal has passed."""

    request_id: str


class ReadRequested(msgspec.Struct, frozen=True):
    """A client requests a linearizable read. The response is `ReadReady` or `ReadRefused`."""

    read_id: str


class ReadCancelled(msgspec.Struct, frozen=True):
    read_id: str


class DeclaredLost(msgspec.Struct, frozen=True):
    """An administrator declares that a node and its disk are permanently lost."""

    node_id: int


class Tick(msgspec.Struct, frozen=True):
    """The monotonic time, about once a second. It is used only to detect lagging members."""

    now_ms: int


class TimerFired(msgspec.Struct, frozen=True):
    name: str


Event = (
    ViewChanged
    | ViewLost
    | Delivered
    | Persisted
    | PersistFailed
    | HistoryFetched
    | FetchFailed
    | Proposed
    | Expired
    | ReadRequested
    | ReadCancelled
    | DeclaredLost
    | Tick
    | TimerFired
)
