"""The interface between the HA state machine and its driver: observations in, effects out, completions back."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from typing import Literal

from cluster.availability.inputs import Guest, Host
from cluster.availability.timing import Timing
from cluster.replica.operations import AnyOperation


@dataclass(slots=True)
class Observation:
    """The state of this node and its guests at one step. Guests are identified by their resource IDs."""

    clock_s: float  # monotonic, and shared with the watchdog process
    wall_s: int  # only for timestamps
    timing: Timing
    writable: bool
    online: frozenset[str]  # the nodes whose daemon responds in the store's group
    inventory: Callable[[], tuple[dict[str, Host], dict[str, Guest]]]  # expensive; only the master calls it
    in_ring: frozenset[str] = frozenset()  # corosync's members, including those without a daemon
    fenceable: frozenset[str] = frozenset()  # the nodes with a fence device
    running: frozenset[str] = frozenset()
    busy: frozenset[str] = frozenset()  # the guests that a task is working on
    incoming: frozenset[str] = frozenset()  # the guests that are migrating to this node
    unknown_kinds: frozenset[str] = frozenset()  # "vm" or "ct", if that hypervisor does not respond
    pinned: frozenset[str] = frozenset()  # the guests that cannot run on any other node
    ready: frozenset[tuple[int, int]] = frozenset()  # the start dependencies that are up, as (guest ID, port)
    start_order: Mapping[str, int] = field(default_factory=dict)
    quorum_critical: bool = False  # every majority includes this node
    qdevice_quorate: bool | None = None  # None without a QDevice

    def may_be_running(self, sid: str) -> bool:
        return sid in self.running or self.may_be_busy(sid)

    def may_be_busy(self, sid: str) -> bool:
        """Whether an operation may be in progress that starts the guest or writes to its disks."""
        return sid in self.busy or sid in self.incoming or sid[:2] in self.unknown_kinds


@dataclass(frozen=True, slots=True)
class RenewLease:
    """A consistent read. It completes when the local tree has every write acknowledged before `began_s`."""

    began_s: float


@dataclass(frozen=True, slots=True)
class SetWatchdog:
    """Set the deadline at which the watchdog process kills `guests`. If one survives, the host is reset."""

    until_s: float | None = None  # None disarms the watchdog
    guests: frozenset[str] = frozenset()
    reset: bool = False  # reset the host even if all guests are gone


@dataclass(frozen=True, slots=True)
class Propose:
    """Commit `operations` to the store atomically."""

    by: Literal["agent", "master"]
    operations: tuple[AnyOperation, ...]
    log_lines: tuple[str, ...] = ()  # for the cluster log, after the commit


@dataclass(frozen=True, slots=True)
class GuestAction:
    sid: str
    uid: str  # of the master's request; empty if the agent acts on its own
    kind: str  # start, stop, migrate or relocate
    target: str = ""
    timeout_s: int | None = None  # 0 is a hard stop; None is the guest's shutdown timeout
    recovered: bool = False  # the guest has just failed over to this node
    reason: str = ""


@dataclass(frozen=True, slots=True)
class PowerOff:
    node: str
    serial: int  # of the node's `Fence`


Effect = RenewLease | SetWatchdog | Propose | GuestAction | PowerOff


@dataclass(frozen=True, slots=True)
class Completed:
    """The result of an effect. One that failed may still have taken effect."""

    effect: Effect
    error: str = ""
    watchdog_s: float = 0.0  # for `SetWatchdog`: the device's timeout, or 0 without a device
