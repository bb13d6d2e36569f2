"""The queue of joining nodes. They are added one at a time, because a second incomplete member could break quorum.

A waiting node polls about once a second, and loses its place when it stops."""

from __future__ import annotations

from collections.abc import Collection

from cluster.errors import Busy, Queued
from cluster.membership.workflow.clock import Clock

WAITING_MAX = 64
EXPIRES_S = 10.0


class Queue:
    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._polled_s: dict[str, float] = {}  # by name, in order of arrival

    def check(self, name: str, joining: Collection[str]) -> None:
        """Returns if it is this node's turn. Raises Queued with its position, or Busy if the queue is full."""
        now_s = self._clock.monotonic_s()
        self._polled_s = {each: at_s for each, at_s in self._polled_s.items() if now_s - at_s < EXPIRES_S}
        if name not in self._polled_s and len(self._polled_s) >= WAITING_MAX:
            raise Busy(f"{WAITING_MAX} nodes are waiting to join. Try again later.")
        self._polled_s[name] = now_s
        others = [each for each in joining if each != name]
        before = list(self._polled_s).index(name)
        if not others and not before:
            return
        place = before + len(others)
        who = f"{others[0]} is joining right now" if others else f"{next(iter(self._polled_s))} comes first"
        ahead = "1 node is" if place == 1 else f"{place} nodes are"
        raise Queued(f"{who}; {ahead} before {name}.", fields={"place": str(place)})

    def drop(self, name: str) -> None:
        self._polled_s.pop(name, None)
