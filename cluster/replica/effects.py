"""The outputs of a replica.

The driver performs the effects of one step in the order they are listed, and guarantees:

1. `Persist` effects reach the disk in the order of their tickets. `Persisted(t)` is reported only when everything up to
   ticket t would survive a power cut. The replica delays each `State`, `Promise` and `Ack` until then.
2. `SaveApplied` effects reach the disk after every `Persist` before them. They need no flush of their own: the log
   can be replayed.
3. `Multicast` effects are handed to the engine in order.
4. `Reply` is delivered immediately. `Done` means that the change is on a majority of disks.
5. `Publish` comes after the tree has changed; readers may see the new state from then on.
6. `ReadReady` is delivered immediately, after every earlier `Publish`.
7. `Fetch`, `SetTimer`, `LeaveGroup` and `Alarm` may be done at any time after the step.

Effects and events are msgspec structs: a write creates dozens, and a frozen dataclass is ten times slower to create.
"""

from __future__ import annotations

from dataclasses import dataclass, field

import msgspec

from cluster.model import Revision
from cluster.replica.log import Entry
from cluster.replica.messages import Point
from cluster.replica.snapshot import RequestResult, Snapshot
from cluster.replica.tree import Applied

# --- outcomes of a request ------------------------------------------------------------------------------------------


class Done(msgspec.Struct, frozen=True):
    """OK: committed at this revision, and therefore on disk on a majority."""

    revision: Revision


@dataclass(frozen=True, slots=True)
class Refused:
    """FAILED: refused before sending, or by every node's tree at `revision`. It changed nothing and never will."""

    errno: int
    message: str
    revision: Revision | None = field(default=None, compare=False)


class NotSent(msgspec.Struct, frozen=True):
    """FAILED: never multicast. `code` names an error in cluster/errors.py; `errno` is set after a disk failure."""

    code: str
    message: str
    errno: int = 0


class Unknown(msgspec.Struct, frozen=True):
    """UNKNOWN: multicast, but not known to be committed. A retry with the same request ID is safe."""

    message: str


Outcome = Done | Refused | NotSent | Unknown

# --- disk records -----------------------------------------------------------------------------------------------------


class PromiseRecord(msgspec.Struct, frozen=True):
    epoch: int


class AppendRecord(msgspec.Struct, frozen=True):
    entries: tuple[Entry, ...]


class InstallRecord(msgspec.Struct, frozen=True):
    """Atomically truncate the log after `keep_index`, or replace the store with `snapshot`, and append `entries`.

    `dropped` are the commands that this discards. They go to the conflict journal.
    """

    epoch: int
    keep_index: int
    snapshot: Snapshot | None
    entries: tuple[Entry, ...]
    dropped: tuple[Entry, ...]


Record = PromiseRecord | AppendRecord | InstallRecord


class Committed(msgspec.Struct, frozen=True):
    """A committed entry and its result. `applied` is None unless the tree accepted a command."""

    point: Point
    version: int
    applied: Applied | None
    remembered: RequestResult | None = None
    electorate: dict[int, int] | None = None
    user: str = ""
    door: str = ""
    node_id: int = 0
    time_ms: int = 0


# --- effects --------------------------------------------------------------------------------------------------------


class Multicast(msgspec.Struct, frozen=True):
    payload: bytes


class Persist(msgspec.Struct, frozen=True):
    ticket: int
    record: Record


class SaveApplied(msgspec.Struct, frozen=True):
    """Save the results of committed entries, so that a restart need not replay them."""

    committed: tuple[Committed, ...]


class Fetch(msgspec.Struct, frozen=True):
    """Download from node `source`, at `contact`, the entries between one of `have` and `want`."""

    epoch: int
    source: int
    contact: str
    have: tuple[Point, ...]
    want: Point


class Reply(msgspec.Struct, frozen=True):
    request_id: str
    outcome: Outcome


class ReadReady(msgspec.Struct, frozen=True):
    """The tree includes every write that any node acknowledged before these reads were requested."""

    read_ids: tuple[str, ...]


class ReadRefused(msgspec.Struct, frozen=True):
    """These reads cannot be made linearizable. `code` names an error in cluster/errors.py."""

    read_ids: tuple[str, ...]
    code: str
    message: str


class Publish(msgspec.Struct, frozen=True):
    """Notify subscribers of committed changes. `whole` means that a snapshot has replaced the tree."""

    committed: tuple[Committed, ...]
    whole: bool = False


class SetTimer(msgspec.Struct, frozen=True):
    name: str
    delay_ms: int


class LeaveGroup(msgspec.Struct, frozen=True):
    """Leave the `config` group and, unless the disk has failed, rejoin it. The new view resynchronizes this node."""

    reason: str


class Alarm(msgspec.Struct, frozen=True):
    message: str


Effect = (
    Multicast
    | Persist
    | SaveApplied
    | Fetch
    | Reply
    | ReadReady
    | ReadRefused
    | Publish
    | SetTimer
    | LeaveGroup
    | Alarm
)
