"""A node's lease, and its pledge to run some guests only under it.

The order of things is the proof. The watchdog's process knows of a guest before the pledge names it, and until after it
does no more. A renewal counts from before it was asked for. A lease is given back only when nothing pledged runs.
"""

from __future__ import annotations

import math
from collections.abc import Set

from msgspec.structs import replace

from cluster.availability import status
from cluster.availability.effects import Effect, Ended, Guard, Propose, Renew, Sight
from cluster.availability.files import Files
from cluster.availability.status import ACTIVE, IDLE, UNHEARD, AgentStatus
from cluster.availability.timing import AGAIN_S, IDLE_S
from cluster.replica.operations import AnyOperation, Holding, Mkdir, Remove

STAND_DOWN = Guard()


class Lease:
    def __init__(self, node: str, files: Files) -> None:
        self._node, self._files, self._lock = node, files, status.lock_path(node)
        self._token = 0  # of the lock, taken by this very process
        self._renewed_s: float | None = None
        self._asked_s = self._failed_s = self._needed_s = -math.inf
        self._is_asking = self._is_writing = self._is_taking = False
        self.told: Guard | None = None  # what the watchdog's process has confirmed
        self._telling: Guard | None = None
        self.watchdog_s = 0.0
        self._unsure: list[AgentStatus] = []  # proposed, and perhaps still to be committed

    @property
    def pledge(self) -> AgentStatus:
        return self._files.agent(self._node) or UNHEARD

    @property
    def is_revoked(self) -> bool:
        return self._node in self._files.status.fences

    @property
    def is_at_rest(self) -> bool:
        """Nothing is held, and nothing under way."""
        return not (self.pledge.is_active or self._unsure or self._token or self._telling) and not self._is_guarding

    @property
    def _is_guarding(self) -> bool:
        return self.told is not None and self.told.until_s is not None

    def left_s(self, clock_s: float) -> float | None:
        """Until the guests are stopped; None while the watchdog's process has no orders."""
        return None if self.told is None or self.told.until_s is None else self.told.until_s - clock_s

    def is_valid(self, clock_s: float) -> bool:
        return self._renewed_s is not None and clock_s < self._renewed_s + self.pledge.lease_s

    def binds(self, sid: str) -> bool:
        orders = (each for each in (self.told, self._telling) if each is not None)
        return sid in self._pledged() or any(sid in each.guests for each in orders)

    def covers(self, sid: str, clock_s: float) -> bool:
        """It may be started: should the lease end while that is under way, the host is reset."""
        orders = [self.told or STAND_DOWN, *filter(None, [self._telling])]
        is_told = all(sid in each.guests and each.reset and clock_s < (each.until_s or 0) for each in orders)
        return is_told and self.is_valid(clock_s) and sid in self.pledge.guards and not self.is_revoked

    def ended(self, ended: Ended, sight: Sight) -> None:
        effect = ended.effect
        if ended.error:
            self._failed_s = sight.clock_s
        if isinstance(effect, Renew):
            self._is_asking = False
            if not ended.error and self._token and self._token_in_tree() != self._token:
                self._token, self._renewed_s = 0, None
            elif not ended.error and self._token and not self.is_revoked:
                self._renewed_s = effect.began_s
        elif isinstance(effect, Guard):
            self._telling, self.told = None, None if ended.error else effect
            if not ended.error and effect.until_s is not None:
                self.watchdog_s = ended.watchdog_s
        else:
            if not ended.error:
                self._unsure.clear()
                self._token = self._token_in_tree() if self._is_taking else self._token
            self._is_writing = self._is_taking = False

    def step(self, sight: Sight, said: AgentStatus, wanted: Set[str], starting: Set[str], linger: bool) -> list[Effect]:
        """`said` is the rest of what the agent has to say; `wanted` are the guests to pledge, of which `starting` are
        to run soon. With `linger` an idle lease is kept for a while."""
        is_needed = any(sid in starting or sight.may_be_running(sid) for sid in wanted)
        if is_needed:
            self._needed_s = sight.clock_s
        is_bound = any(map(sight.may_be_running, self._pledged()))
        keeps = is_needed or is_bound or (linger and bool(self._token) and sight.clock_s < self._needed_s + IDLE_S)
        if not keeps:
            self._token, self._renewed_s, self._is_taking = 0, None, False
        effects = [*self._renewing(sight, keeps), *self._guarding(sight, wanted, keeps)]
        return [*effects, *self._writing(sight, said, wanted, keeps, takes=is_needed and not self._token)]

    def _renewing(self, sight: Sight, keeps: bool) -> list[Effect]:
        is_due = self._renewed_s is None or sight.clock_s >= self._renewed_s + sight.timing.renew_s
        if not keeps or not is_due:
            return []
        if sight.indispensable and self.pledge.is_active and not self.pledge.watchdog_s and not self.is_revoked:
            # No majority can decide without this node, and none takes its guests by the clock.
            self._renewed_s = self._renewed_s if sight.witnessed is False else sight.clock_s
            return []
        if not self._token or self._is_asking or not sight.writable or sight.clock_s < self._asked_s + AGAIN_S:
            return []
        self._is_asking, self._asked_s = True, sight.clock_s
        return [Renew(sight.clock_s)]

    def _guarding(self, sight: Sight, wanted: Set[str], keeps: bool) -> list[Effect]:
        if self._telling is not None or (self.told is None and sight.clock_s < self._failed_s + AGAIN_S):
            return []
        if not keeps:
            order = STAND_DOWN if self._is_guarding or self.pledge.is_active else self.told
        elif self._renewed_s is None or not self.is_valid(sight.clock_s):
            return []  # its last orders stand, also those of a daemon before this one
        else:
            guests = frozenset(self._pledged() | wanted)
            is_promised = any(each.resets for each in (self.pledge, *self._unsure))
            reset = is_promised or any(map(sight.is_open, guests)) or _must_reset(sight, guests)
            order = Guard(self._renewed_s + self.pledge.lease_s, guests, reset)
        if order is None or order == self.told:
            return []
        self._telling = order
        return [order]

    def _writing(self, sight: Sight, said: AgentStatus, wanted: Set[str], keeps: bool, takes: bool) -> list[Effect]:
        old = self.pledge
        if self._is_writing or not sight.writable or sight.clock_s < self._failed_s + AGAIN_S:
            return []
        orders = [self.told or STAND_DOWN, *filter(None, [self._telling])]
        known = frozenset.intersection(*(each.guests for each in orders)) if self.is_valid(sight.clock_s) else ()
        guards = sorted(sid for sid in wanted if sid in old.guards or sid in known or not sight.may_be_running(sid))
        releases = not keeps and old.is_active and self.told == STAND_DOWN
        new = replace(said, state=IDLE, guards=tuple(guards), timestamp=old.timestamp, serial=old.serial)
        if takes or (old.is_active and not releases):
            watchdog_s = self.watchdog_s if self._is_guarding else old.watchdog_s
            new = replace(
                new, state=ACTIVE, lease_s=max(old.lease_s, sight.timing.lease_s),  # a longer one may be running
                watchdog_s=0.0 if sight.indispensable else watchdog_s,
                resets=all(each.reset for each in orders) and _must_reset(sight, known),
            )  # fmt: skip
        if new == old and not takes and not self._unsure and self._files.agent(self._node) is not None:
            return []
        new = replace(new, serial=old.serial + 1, timestamp=sight.wall_s)
        operations: list[AnyOperation] = self._files.writing(status.agent_path(self._node), status.render(new))
        if takes or releases:
            operations.append(Remove(self._lock, missing_ok=True))
        if takes:
            operations += [Mkdir(self._lock.rpartition("/")[0], parents=True), Mkdir(self._lock)]
        elif self._token:
            operations.append(Holding(self._lock, self._token))
        self._is_writing, self._is_taking = True, takes
        self._unsure = [each for each in self._unsure if each.serial >= new.serial and each != new][-7:] + [new]
        return [Propose("agent", tuple(operations))]

    def _pledged(self) -> set[str]:
        return {sid for each in (self.pledge, *self._unsure) for sid in each.guards}

    def _token_in_tree(self) -> int:
        entry = self._files.tree.find(self._lock)
        return entry.inode if entry is not None else 0


def _must_reset(sight: Sight, guests: Set[str] | tuple[()]) -> bool:
    """The kernel writes a container's file system, also after its processes are killed."""
    return any(sid.startswith("ct:") and sight.may_be_running(sid) for sid in guests)
