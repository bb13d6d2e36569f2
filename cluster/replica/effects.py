"""The outputs of a replica.

The driver performs the effects of one step in the order they are listed, and guarantees:

1. `Persist` effects reach the disk in the order of their tickets. `Persisted(t)` is reported only when everything up to
   ticket t would survive a power cut. The replica itself holds back what must wait for it (an `Ack`, a `Promise`).
2. `Keep` effects reach the disk after every `Persist` before them. They need no flush of their own: what they hold can
   be worked out again from the log.
3. `Multicast` effects are handed to the engine in order.
4. `Reply` is delivered immediately: the change is already on a majority of disks.
5. `Expose` comes after the tree has changed; readers may see the new state from then on.
6. `ReadReady` is delivered immediately, after every earlier `Expose`.
7. `Fetch`, `SetTimer`, `Resign` and `Alarm` may be done at any time after the step.

Effects and events are msgspec structs: a write creates dozens, and a frozen dataclass is ten times slower to create.
"""

from __future__ import annotations

from dataclasses import dataclass, field

import msgspec

from cluster.model import Revision
from cluster.replica.log import Entry
from cluster.replica.messages import Point
from cluster.replica.snapshot import Remembered, Snapshot
from cluster.replica.tree import Applied

# --- outcomes of a request ------------------------------------------------------------------------------------------


class Done(msgspec.Struct, frozen=True):
    """OK: on a majority of the configured votes' disks, in this place of the one order."""

    revision: Revision


@dataclass(frozen=True, slots=True)
class Refused:
    """FAILED: the tree refused it, on every node alike; it has changed nothing and never will.

    `revision` is the place in the order where it was looked at: a session that was told of it has seen that much."""

    errno: int
    message: str
    revision: Revision | None = field(default=None, compare=False)


class NotDone(msgspec.Struct, frozen=True):
    """FAILED: it was never sent to anyone. `code` is that of an error in cluster/errors.py; `errno` is not 0 when this
    node's disk is why."""

    code: str
    message: str
    errno: int = 0


class Unknown(msgspec.Struct, frozen=True):
    """UNKNOWN: it was sent and nobody can say yet. Asking again with the same request id is safe."""

    message: str


Outcome = Done | Refused | NotDone | Unknown

# --- what the disk keeps --------------------------------------------------------------------------------------------


class PromiseRecord(msgspec.Struct, frozen=True):
    epoch: int


class AppendRecord(msgspec.Struct, frozen=True):
    entries: tuple[Entry, ...]


class InstallRecord(msgspec.Struct, frozen=True):
    """Forget the log after `keep_index` (or, with a snapshot, everything) and continue with `entries`.

    `dropped` entries were here and are not part of the cluster's history: they go to the conflict journal.
    """

    epoch: int
    keep_index: int
    snapshot: Snapshot | None
    entries: tuple[Entry, ...]
    dropped: tuple[Entry, ...]


class Committed(msgspec.Struct, frozen=True):
    """One committed entry and what it did. `applied` is None when it changed nothing in the tree."""

    point: Point
    version: int
    applied: Applied | None
    remembered: Remembered | None = None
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
    record: PromiseRecord | AppendRecord | InstallRecord


class Keep(msgspec.Struct, frozen=True):
    committed: tuple[Committed, ...]


class Fetch(msgspec.Struct, frozen=True):
    """Get from node `source` (reached as `contact` says) what lies between one of `have` and `want`."""

    epoch: int
    source: int
    contact: str
    have: tuple[Point, ...]
    want: Point


class Reply(msgspec.Struct, frozen=True):
    request_id: str
    outcome: Outcome


class ReadReady(msgspec.Struct, frozen=True):
    """The committed state holds all that was acknowledged, anywhere, before these readers asked: they may read now."""

    read_ids: tuple[str, ...]


class ReadRefused(msgspec.Struct, frozen=True):
    """Nobody here can say what the newest state is. `code` is that of an error in cluster/errors.py."""

    read_ids: tuple[str, ...]
    code: str
    message: str


class Expose(msgspec.Struct, frozen=True):
    """Committed changes readers may see now; `whole` when the tree was replaced by a snapshot."""

    committed: tuple[Committed, ...]
    whole: bool = False


class SetTimer(msgspec.Struct, frozen=True):
    name: str
    delay_ms: int


class Resign(msgspec.Struct, frozen=True):
    """Leave the `config` group: this node can no longer keep its promises. Reads go on, marked stale."""

    reason: str


class Alarm(msgspec.Struct, frozen=True):
    message: str


Effect = Multicast | Persist | Keep | Fetch | Reply | ReadReady | ReadRefused | Expose | SetTimer | Resign | Alarm
