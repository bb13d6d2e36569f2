"""A replica's phase, and its state within one view."""

from __future__ import annotations

import enum
from dataclasses import dataclass, field

from cluster.replica.lag import Lag
from cluster.replica.log import FIRST
from cluster.replica.messages import Append, Point, State
from cluster.replica.operations import ElectorateChange
from cluster.replica.sync import Choice


class Phase(enum.Enum):
    OFFLINE = "offline"
    COLLECTING = "collecting"
    PROMISING = "promising"
    FETCHING = "fetching"
    INSTALLING = "installing"
    INSTALLED = "installed"
    ACTIVE = "active"
    READ_ONLY = "read-only"
    FAILED = "failed"


@dataclass
class Work:
    """What is going on in one view; a new view begins with a new one. `position` is the index of the last entry of the
    order in this epoch, which on a node that took a snapshot may be behind the log's end; `held` is how far its log is
    on disk, `sent_index` how far it said so; `acked` is node id → index, of this node and of the others as they said;
    `asked` is the change of the electorate this node asked for last; `own_index` is where its newest message ends in
    the order; `gathers` while what it is asked waits for that message to be committed."""

    view: bytes = b""
    session: bytes = b""
    ring_sequence: int = 0
    members: tuple[int, ...] = ()
    states: dict[int, State] = field(default_factory=dict)
    state_sent: bool = False
    choice: Choice | None = None
    promise_ticket: int = 0
    promise_sent: bool = False
    promises: set[int] = field(default_factory=set)
    install_ticket: int = 0
    position: int = 0
    queue: list[tuple[int, Append]] = field(default_factory=list)
    queue_bytes: int = 0
    unacked: list[tuple[int, Point]] = field(default_factory=list)
    acked: dict[int, int] = field(default_factory=dict)
    held: Point = FIRST
    sent_index: int = 0
    ack_waits: bool = False
    asked: ElectorateChange | None = None
    own_index: int = 0
    gathers: bool = False
    lag: Lag = field(default_factory=Lag)
    restarted: set[int] = field(default_factory=set)
    parts: dict[int, bytes] = field(default_factory=dict)

    @property
    def epoch(self) -> int:
        return self.choice.epoch if self.choice is not None else 0
