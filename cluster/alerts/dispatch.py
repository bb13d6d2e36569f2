"""Decides which node sends which notification, and when. Pure.

One node of each partition sends. Every node keeps a mark for each condition: `raised`, `over`, or `sending-…`, which
makes a node that takes over wait before it sends again.

Without quorum, nothing is reported as resolved, because the problem may only be out of sight. Retries have no limit
then, because the outage may also have cut the route to the targets.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass

import msgspec

from cluster.alerts.condition import Condition
from cluster.alerts.conditions import KINDS, NUMEROUS, ONCE

HOLD_S = 4.0  # how long a condition must last, or be gone, to count
CLAIM_S = 30.0  # how long to wait for another node that is sending
TRIES_MAX = 8
BACKOFF_FIRST_S, BACKOFF_MAX_S = 5.0, 300.0
MARKS_MAX = 512
CURRENT_MAX = 384  # below MARKS_MAX: an active alert that lost its mark would be sent again
NUMEROUS_MAX = 256  # the rest is reserved for other kinds


class Mark(msgspec.Struct, array_like=True, frozen=True):
    """The last notification of a condition. The newer mark wins; among equals, the one received last."""

    key: str
    word: str
    time_s: float
    unrouted: bool = False  # no target matched


@dataclass(frozen=True, slots=True)
class Send:
    """A notification to send to its targets. Report its result with `done`."""

    word: str
    condition: Condition
    since_s: float


@dataclass(slots=True)
class Alert:
    """A condition that has lasted for HOLD_S."""

    condition: Condition
    since_s: float
    seen_s: float


class Dispatcher:
    """`marked` gets every new mark, to share with the other nodes."""

    def __init__(self, marked: Callable[[Mark], None]) -> None:
        self._marked = marked
        self.has_quorum = True
        self.current: dict[str, Alert] = {}
        self.marks: dict[str, Mark] = {}
        self._known: dict[str, Condition] = {}  # raised conditions, for the text of their resolution
        self._first: dict[str, float] = {}
        self._under_way: set[str] = set()
        self._tries: dict[str, tuple[int, float]] = {}  # key → tries, not before

    def hear(self, marks: Iterable[Mark]) -> None:
        """Merges the marks of another node."""
        for mark in marks:
            known = self.marks.get(mark.key)
            if known is None or known.time_s <= mark.time_s:
                self.marks[mark.key] = mark
        while len(self.marks) > MARKS_MAX:
            over = [key for key in self.marks if key not in self.current] or list(self.marks)
            del self.marks[min(over, key=lambda key: self.marks[key].time_s)]

    def step(
        self, now_s: float, leads: bool, active: Mapping[str, Condition], quiet: Callable[[Condition], bool]
    ) -> list[Send]:
        """The notifications that are due. `active` has all conditions, and `quiet` is true for silenced ones."""
        self._settle(now_s, active)
        if not leads:
            self._tries.clear()
            return []
        wanted = [Send("raised", one.condition, one.since_s) for one in self.current.values()]
        wanted += [
            Send("over", self._condition(key), self.marks[key].time_s)
            for key, mark in self.marks.items()
            if self.has_quorum
            and key not in self.current
            and key not in active
            and mark.word in ("raised", "sending-over")
        ]
        found = [one for one in wanted if self._is_due(one, now_s) and not quiet(one.condition)]
        for one in found:
            self._under_way.add(one.condition.key)
            self._mark(one.condition.key, f"sending-{one.word}", now_s)
        return found

    def done(self, sent: Send, arrived: bool, now_s: float, *, unrouted: bool = False) -> bool:
        """Returns whether the notification is finished: delivered, or out of retries."""
        key = sent.condition.key
        self._under_way.discard(key)
        tries = self._tries.get(key, (0, 0.0))[0] + 1
        if arrived or (tries >= TRIES_MAX and self.has_quorum):
            self._tries.pop(key, None)
            self._mark(key, sent.word, now_s, unrouted)
            return True
        self._tries[key] = (tries, now_s + backoff_s(tries))
        return False

    def reroute(self, has_target: Callable[[Condition], bool], now_s: float) -> None:
        """Makes the active alerts due again that had no target when they were raised, and have one now."""
        for key, alert in self.current.items():
            if (mark := self.marks.get(key)) and mark.unrouted and has_target(alert.condition):
                self._mark(key, "over", now_s)

    def unsent(self, key: str) -> bool:
        """Whether no notification of this condition was delivered."""
        mark = self.marks.get(key)
        return mark is None or mark.word not in ("raised", "sending-over")

    def _settle(self, now_s: float, active: Mapping[str, Condition]) -> None:
        for key, condition in active.items():
            first_s = self._first.setdefault(key, now_s)
            known = self.current.get(key)
            limit = NUMEROUS_MAX if condition.kind in NUMEROUS else CURRENT_MAX
            if known is not None:
                known.condition, known.seen_s = condition, now_s
            elif len(self.current) < limit and (condition.once or now_s - first_s >= HOLD_S):
                self.current[key] = Alert(condition, first_s, now_s)
                self._known[key] = condition
        for key in self._first.keys() - active.keys():
            del self._first[key]
        for key in [key for key, one in self.current.items() if now_s - one.seen_s >= HOLD_S]:
            del self.current[key]
        for key in [key for key in self._known if key not in self.current and key not in self.marks]:
            del self._known[key]

    def _is_due(self, one: Send, now_s: float) -> bool:
        key = one.condition.key
        mark = self.marks.get(key)
        if key in self._under_way or (mark is not None and mark.word == one.word):
            return False
        if one.word == "over" and (one.condition.once or mark is None):
            return False
        tries, not_before_s = self._tries.get(key, (0, 0.0))
        if tries:
            return now_s >= not_before_s
        return mark is None or not mark.word.startswith("sending-") or now_s - mark.time_s >= CLAIM_S

    def _condition(self, key: str) -> Condition:
        known = self._known.get(key)
        if known is not None:
            return known
        kind, _, about = key.partition("/")
        return Condition(key, kind, about.partition("/")[0], f"{KINDS.get(kind, kind)}: {about}", once=kind in ONCE)

    def _mark(self, key: str, word: str, now_s: float, unrouted: bool = False) -> None:
        mark = Mark(key, word, now_s, unrouted)
        self.hear((mark,))
        self.marks[key] = mark
        self._marked(mark)


def backoff_s(tries: int) -> float:
    return float(min(BACKOFF_FIRST_S * 2 ** (min(tries, TRIES_MAX) - 1), BACKOFF_MAX_S))
