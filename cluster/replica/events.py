"""The inputs of a replica. The driver creates them, and `replica.py` responds with effects."""

from __future__ import annotations

from errno import EIO

import msgspec

from cluster.model import Member, RingId
from cluster.replica.log import Entry
from cluster.replica.messages import Point
from cluster.replica.snapshot import Snapshot


class ViewChanged(msgspec.Struct, frozen=True):
    """The engine agreed on who is in the `config` group now. `members` is sorted and includes this node."""

    ring: RingId
    members: tuple[Member, ...]


class ViewLost(msgspec.Struct, frozen=True):
    """The engine is gone: nobody is in the group as far as this node can tell."""

    reason: str


class Delivered(msgspec.Struct, frozen=True):
    """A message in its agreed place. `sender` is the node id the engine vouches for."""

    sender: int
    payload: bytes


class Persisted(msgspec.Struct, frozen=True):
    """Every `Persist` effect up to and including this ticket is on disk, and stays there through a power cut."""

    ticket: int


class PersistFailed(msgspec.Struct, frozen=True):
    """The disk refused. Nothing after the last `Persisted` can be relied on; `reason` is a sentence, `errno` what a
    program that wants to write is told."""

    reason: str
    errno: int = EIO


class HistoryFetched(msgspec.Struct, frozen=True):
    """What this node lacked, from the source it asked.

    Without a snapshot, `entries` follow `common`, a point this node has. With one, `entries` follow the snapshot.
    """

    epoch: int
    common: Point | None
    snapshot: Snapshot | None
    entries: tuple[Entry, ...]


class FetchFailed(msgspec.Struct, frozen=True):
    epoch: int
    reason: str


class Proposed(msgspec.Struct, frozen=True):
    """Somebody asks for a change. `body` is an encoded Command whose request id is `request_id`."""

    request_id: str
    body: bytes


class Expired(msgspec.Struct, frozen=True):
    """The asker of this request waits no longer."""

    request_id: str


class ReadAsked(msgspec.Struct, frozen=True):
    """Somebody wants to read what is certainly the newest. Answered by `ReadReady` or `ReadRefused`."""

    read_id: str


class ReadGivenUp(msgspec.Struct, frozen=True):
    """This reader waits no longer."""

    read_id: str


class Declared(msgspec.Struct, frozen=True):
    """Somebody gives their word that a node never comes back, nor its disk: where half of the votes is here, the others
    may go on without it."""

    node_id: int


class Looked(msgspec.Struct, frozen=True):
    """The time by a clock that never goes back; told every second or two, to notice who does not keep up."""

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
    | ReadAsked
    | ReadGivenUp
    | Declared
    | Looked
    | TimerFired
)
