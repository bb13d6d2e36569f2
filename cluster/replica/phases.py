"""A replica's phases, which the package's docstring describes, and its state within one view."""

from __future__ import annotations

import enum
from dataclasses import dataclass, field

from cluster.replica.lag import LagTracker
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


REPLICATING = (Phase.INSTALLED, Phase.ACTIVE)
UNAVAILABLE = (Phase.READ_ONLY, Phase.OFFLINE, Phase.FAILED)  # may last indefinitely, so requests fail immediately


@dataclass
class Election:
    """The progress of a view towards its epoch."""

    states: dict[int, State] = field(default_factory=dict)
    state_sent: bool = False
    choice: Choice | None = None
    promise_ticket: int = 0
    promise_sent: bool = False
    promises: set[int] = field(default_factory=set)
    install_ticket: int = 0
    backlog: list[tuple[int, Append]] = field(default_factory=list)  # delivered before the install, with the sender
    backlog_bytes: int = 0


@dataclass
class Progress:
    """The progress of this node's log within an epoch."""

    delivered_index: int = 0  # trails the log if a snapshot was ahead of the deliveries
    proposed_index: int = 0  # the end of this node's last delivered Append
    unflushed: list[tuple[int, Point]] = field(default_factory=list)  # each pending ticket, with its last entry
    flushed: Point = FIRST
    ack_sent_index: int = 0
    ack_timer_set: bool = False
    batch_timer_set: bool = False


@dataclass
class ViewState:
    """Replaced at every view change, so that no promise or Ack counts in a later view."""

    id: bytes = b""
    session: bytes = b""  # `id` plus the start of the store's UUID, which excludes nodes of another cluster
    ring_sequence: int = 0
    members: tuple[int, ...] = ()
    epoch: int = 0  # 0 until it is chosen
    election: Election = field(default_factory=Election)
    progress: Progress = field(default_factory=Progress)
    acked: dict[int, int] = field(default_factory=dict)  # node ID → flushed index
    proposed_change: ElectorateChange | None = None
    lag: LagTracker = field(default_factory=LagTracker)
    resync_sent: set[int] = field(default_factory=set)
    fragments: dict[int, bytes] = field(default_factory=dict)  # sender → incomplete message
