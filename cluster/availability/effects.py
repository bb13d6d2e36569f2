"""What a member is told of its surroundings, what it asks for, and how it hears of the end of that."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field

from cluster.availability.situation import Guest, Host
from cluster.availability.timing import Timing
from cluster.replica.operations import AnyOperation


@dataclass(slots=True)
class Sight:
    """`clock_s` never goes back, and is the one of this host's watchdog; `wall_s` is only written down.

    `online` nodes are in the store's group; `in_ring` ones are known to corosync, and may only lack their daemon.
    `switchable` ones have a fence device. Of guests: `busy` ones are being worked on, `arriving` ones come by a
    migration, of `unseen` kinds nobody can tell whether they run. `tied` ones can run on no other node.
    `answering` are guests and their ports.

    A node that is `indispensable` is part of every majority. With a witness, `witnessed` says whether it has its vote.
    `survey` is asked by the master alone."""

    clock_s: float
    wall_s: int
    timing: Timing
    writable: bool
    online: frozenset[str]
    survey: Callable[[], tuple[dict[str, Host], dict[str, Guest]]]
    in_ring: frozenset[str] = frozenset()
    switchable: frozenset[str] = frozenset()
    running: frozenset[str] = frozenset()
    busy: frozenset[str] = frozenset()
    arriving: frozenset[str] = frozenset()
    unseen: frozenset[str] = frozenset()
    tied: frozenset[str] = frozenset()
    answering: frozenset[tuple[int, int]] = frozenset()
    orders: Mapping[str, int] = field(default_factory=dict)
    indispensable: bool = False
    witnessed: bool | None = None

    def may_be_running(self, sid: str) -> bool:
        return sid in self.running or self.is_open(sid)

    def is_open(self, sid: str) -> bool:
        """Something may be under way that makes it run, or writes its disks."""
        return sid in self.busy or sid in self.arriving or sid[:2] in self.unseen


@dataclass(frozen=True, slots=True)
class Renew:
    """Ends when the tree has all that any node was acknowledged before it began."""

    began_s: float


@dataclass(frozen=True, slots=True)
class Guard:
    """To the watchdog's process: at `until_s` these guests are killed. The host is reset unless they are gone then;
    with `reset` in any case. Without `until_s` it stands down. It answers the watchdog's time, 0 without one."""

    until_s: float | None = None
    guests: frozenset[str] = frozenset()
    reset: bool = False


@dataclass(frozen=True, slots=True)
class Propose:
    """`by`: agent or master. `said` goes into the cluster's log once it is committed."""

    by: str
    operations: tuple[AnyOperation, ...]
    said: tuple[str, ...] = ()


@dataclass(frozen=True, slots=True)
class Work:
    """`action`: start, stop, migrate or relocate. `timeout_s` 0 pulls the plug; None is the guest's own time.
    `recovered`: it has come from a dead node. `reason` is why it moves."""

    sid: str
    uid: str
    action: str
    target: str = ""
    timeout_s: int | None = None
    recovered: bool = False
    reason: str = ""


@dataclass(frozen=True, slots=True)
class SwitchOff:
    node: str
    serial: int


Effect = Renew | Guard | Propose | Work | SwitchOff


@dataclass(frozen=True, slots=True)
class Ended:
    """`error` is empty where the effect was done. One that failed may have been done all the same."""

    effect: Effect
    error: str = ""
    watchdog_s: float = 0.0
