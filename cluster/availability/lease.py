"""Acquires, renews and releases a node's lease, and keeps the watchdog's deadline in step with it.

The master recovers the guests in a failed node's `AgentStatus.guards` once its lease has expired. That is safe because:

1. A guest that may be running is added to `guards` only after the watchdog has confirmed it (`_next_status`).
2. The watchdog keeps a guest while any status that may still commit lists it (`_update_watchdog`).
3. A renewal counts from before its read began, and not at all if the read finds a `Fence` (`on_completed`).
4. The lease is released only when no guarded guest can be running (`step`).
"""

from __future__ import annotations

import math
from collections.abc import Iterable, Set

from msgspec.structs import replace

from cluster.availability import status
from cluster.availability.effects import Completed, Effect, Observation, Propose, RenewLease, SetWatchdog
from cluster.availability.files import Files
from cluster.availability.status import ACTIVE, IDLE, NO_REPORT, AgentStatus
from cluster.availability.timing import IDLE_S, RETRY_S
from cluster.replica.operations import Holding, Mkdir, Remove

DISARM = SetWatchdog()


class Lease:
    def __init__(self, node: str, files: Files) -> None:
        self._node, self._files, self._lock = node, files, status.lock_path(node)
        self._token = 0  # the fencing token: the inode of the lock that this process created
        self._renewed_s: float | None = None
        self._requested_s = self._failed_s = self._needed_s = -math.inf
        self._is_renewing = self._is_writing = self._is_acquiring = False
        self.confirmed: SetWatchdog | None = None  # the settings that the watchdog process has confirmed
        self._pending: SetWatchdog | None = None  # sent to it, but not confirmed yet
        self.watchdog_s = 0.0
        self._in_doubt: list[AgentStatus] = []  # proposed, and may still commit

    @property
    def published(self) -> AgentStatus:
        return self._files.agent(self._node) or NO_REPORT

    @property
    def is_revoked(self) -> bool:
        return self._node in self._files.status.fences

    @property
    def is_released(self) -> bool:
        """Whether the lease is released, the watchdog disarmed, and no change to either is pending."""
        return not (self.published.is_active or self._in_doubt or self._token or self._pending) and not self._is_armed

    @property
    def _is_armed(self) -> bool:
        return self.confirmed is not None and self.confirmed.until_s is not None

    def left_s(self, clock_s: float) -> float | None:
        """The time until the watchdog kills the guests, or None if it is disarmed."""
        return None if self.confirmed is None or self.confirmed.until_s is None else self.confirmed.until_s - clock_s

    def is_valid(self, clock_s: float) -> bool:
        return self._renewed_s is not None and clock_s < self._renewed_s + self.published.lease_s

    def is_guarded(self, sid: str) -> bool:
        """Whether the master or the watchdog may consider the guest guarded."""
        return sid in self._guarded() or any(sid in each.guests for each in self._possible_settings())

    def covers(self, sid: str, clock_s: float) -> bool:
        """Whether the guest may start. If the lease expires during the start, the watchdog resets the host."""
        possible = self._possible_settings()
        is_armed = all(sid in each.guests and each.reset and clock_s < (each.until_s or 0) for each in possible)
        return is_armed and self.is_valid(clock_s) and sid in self.published.guards and not self.is_revoked

    def on_completed(self, completed: Completed, observed: Observation) -> None:
        effect = completed.effect
        if completed.error:
            self._failed_s = observed.clock_s
        if isinstance(effect, RenewLease):
            self._is_renewing = False
            if not completed.error and self._token:
                if self._token_in_tree() != self._token:
                    self._token, self._renewed_s = 0, None
                elif not self.is_revoked:
                    self._renewed_s = effect.began_s
        elif isinstance(effect, SetWatchdog):
            self._pending, self.confirmed = None, None if completed.error else effect
            if not completed.error and effect.until_s is not None:
                self.watchdog_s = completed.watchdog_s
        else:
            if not completed.error:
                self._in_doubt.clear()
                self._token = self._token_in_tree() if self._is_acquiring else self._token
            self._is_writing = self._is_acquiring = False

    def step(
        self, observed: Observation, report: AgentStatus, wanted: Set[str], starting: Set[str], linger: bool
    ) -> list[Effect]:
        """Guard the `wanted` guests, and publish `report` with the lease's fields. `linger` keeps an idle lease."""
        is_needed = any(sid in starting or observed.may_be_running(sid) for sid in wanted)
        if is_needed:
            self._needed_s = observed.clock_s
        is_in_use = any(map(observed.may_be_running, self._guarded()))
        hold = is_needed or is_in_use or (linger and bool(self._token) and observed.clock_s < self._needed_s + IDLE_S)
        if not hold:
            self._token, self._renewed_s, self._is_acquiring = 0, None, False
        effects = [*self._renew(observed, hold), *self._update_watchdog(observed, wanted, hold)]
        return [*effects, *self._publish(observed, report, wanted, hold, acquire=is_needed and not self._token)]

    def _renew(self, observed: Observation, hold: bool) -> list[Effect]:
        is_due = self._renewed_s is None or observed.clock_s >= self._renewed_s + observed.timing.renew_s
        if not hold or not is_due:
            return []
        is_best_effort = self.published.is_active and not self.published.watchdog_s
        if observed.quorum_critical and is_best_effort and not self.is_revoked:
            # No majority can revoke the lease without this node, and without a watchdog its expiry proves nothing.
            self._renewed_s = self._renewed_s if observed.qdevice_quorate is False else observed.clock_s
            return []
        is_throttled = observed.clock_s < self._requested_s + RETRY_S
        if not self._token or self._is_renewing or is_throttled or not observed.writable:
            return []
        self._is_renewing, self._requested_s = True, observed.clock_s
        return [RenewLease(observed.clock_s)]

    def _update_watchdog(self, observed: Observation, wanted: Set[str], hold: bool) -> list[Effect]:
        if self._pending is not None or (self.confirmed is None and observed.clock_s < self._failed_s + RETRY_S):
            return []
        if not hold:
            settings = DISARM if self._is_armed or self.published.is_active else self.confirmed
        elif self._renewed_s is None or not self.is_valid(observed.clock_s):
            return []  # the last deadline stays in force, even if a previous daemon set it
        else:
            guests = frozenset(self._guarded() | wanted)
            is_promised = any(each.resets for each in (self.published, *self._in_doubt))
            reset = is_promised or any(map(observed.may_be_busy, guests)) or _must_reset(observed, guests)
            settings = SetWatchdog(self._renewed_s + self.published.lease_s, guests, reset)
        if settings is None or settings == self.confirmed:
            return []
        self._pending = settings
        return [settings]

    def _publish(
        self, observed: Observation, report: AgentStatus, wanted: Set[str], hold: bool, acquire: bool
    ) -> list[Effect]:
        old = self.published
        if self._is_writing or not observed.writable or observed.clock_s < self._failed_s + RETRY_S:
            return []
        release = not hold and old.is_active and self.confirmed == DISARM
        new = self._next_status(observed, report, wanted, is_active=acquire or (old.is_active and not release))
        if new == old and not acquire and not self._in_doubt and self._files.agent(self._node) is not None:
            return []
        new = replace(new, serial=old.serial + 1, timestamp=observed.wall_s)
        operations = self._files.replace(status.agent_path(self._node), status.render(new))
        if acquire or release:
            operations.append(Remove(self._lock, missing_ok=True))
        if acquire:
            operations += [Mkdir(self._lock.rpartition("/")[0], parents=True), Mkdir(self._lock)]
        elif self._token:
            operations.append(Holding(self._lock, self._token))
        self._is_writing, self._is_acquiring = True, acquire
        self._in_doubt = [each for each in self._in_doubt if each.serial >= new.serial and each != new][-7:] + [new]
        return [Propose("agent", tuple(operations))]

    def _next_status(
        self, observed: Observation, report: AgentStatus, wanted: Set[str], is_active: bool
    ) -> AgentStatus:
        """Promises the master no more than the watchdog is certain to enforce."""
        old, possible = self.published, self._possible_settings()
        watched = frozenset.intersection(*(each.guests for each in possible)) if self.is_valid(observed.clock_s) else ()
        guards = (sid for sid in wanted if sid in old.guards or sid in watched or not observed.may_be_running(sid))
        new = replace(report, state=IDLE, guards=tuple(sorted(guards)), timestamp=old.timestamp, serial=old.serial)
        if not is_active:
            return new
        watchdog_s = self.watchdog_s if self._is_armed else old.watchdog_s
        return replace(
            new,
            state=ACTIVE,
            lease_s=max(old.lease_s, observed.timing.lease_s),  # a longer lease may still be running
            watchdog_s=0.0 if observed.quorum_critical else watchdog_s,
            resets=all(each.reset for each in possible) and _must_reset(observed, watched),
        )

    def _possible_settings(self) -> list[SetWatchdog]:
        """While a change is unconfirmed, the watchdog may have either the old or the new settings."""
        return [self.confirmed or DISARM, *filter(None, [self._pending])]

    def _guarded(self) -> set[str]:
        return {sid for each in (self.published, *self._in_doubt) for sid in each.guards}

    def _token_in_tree(self) -> int:
        entry = self._files.tree.find(self._lock)
        return entry.inode if entry is not None else 0


def _must_reset(observed: Observation, guests: Iterable[str]) -> bool:
    """Killing a container does not fence it: the kernel still writes back its file system."""
    return any(sid.startswith("ct:") and observed.may_be_running(sid) for sid in guests)
