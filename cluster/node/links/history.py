"""The latency history of every link, in memory: 30 s steps for an hour, 10 min steps for a day."""

from __future__ import annotations

import math
from array import array
from collections.abc import Callable, Collection
from dataclasses import dataclass

from cluster.control.link_requests import LatencyRow
from cluster.model import LinkState
from cluster.node.metrics.rings import Shape

HOUR, DAY = Shape(30, 120), Shape(600, 144)
FRAMES = {"hour": HOUR, "day": DAY}
UNKNOWN, DOWN = math.nan, -1.0
ENDS_MAX = 20_000  # about 2 KB each; further links have no history

End = tuple[int, int, int]  # the ids of the node that measures and of its peer, the link


@dataclass(slots=True)
class Bucket:
    """The reports of one link within one 30 s step."""

    step: int = 0
    sum_us: float = 0.0
    count: int = 0
    most_us: float = 0.0
    down: bool = False


class Ring:
    """A ring of mean and maximum latencies. A step is `DOWN` if the link was down, and NaN without data."""

    def __init__(self, shape: Shape) -> None:
        self._shape = shape
        self._means = array("f", [UNKNOWN]) * shape.count
        self._most = array("f", [UNKNOWN]) * shape.count
        self._step, self._sum, self._count = 0, 0.0, 0

    def add(self, bucket: Bucket) -> None:
        step = self._step_of(bucket.step)
        if step < self._step:
            return
        self._clear_until(step)
        index = step % self._shape.count
        if bucket.down:
            self._means[index] = self._most[index] = DOWN
        elif bucket.count and self._means[index] != DOWN:
            self._sum, self._count = self._sum + bucket.sum_us, self._count + bucket.count
            self._means[index] = self._sum / self._count
            most = self._most[index]
            self._most[index] = bucket.most_us if math.isnan(most) else max(most, bucket.most_us)

    def forget(self, bucket_step: int) -> None:
        """Discards the current step."""
        if (step := self._step_of(bucket_step)) == self._step:
            self._means[step % self._shape.count] = self._most[step % self._shape.count] = UNKNOWN

    def _step_of(self, bucket_step: int) -> int:
        return bucket_step * HOUR.step_s // self._shape.step_s

    def _clear_until(self, step: int) -> None:
        if step == self._step:
            return
        for passed in range(max(self._step + 1, step - self._shape.count + 1), step + 1):
            self._means[passed % self._shape.count] = self._most[passed % self._shape.count] = UNKNOWN
        self._step, self._sum, self._count = step, 0.0, 0

    def rows(self, now_s: float) -> list[LatencyRow]:
        last = int(now_s) // self._shape.step_s
        return [self._row(step) for step in range(last - self._shape.count + 1, last + 1)]

    def _row(self, step: int) -> LatencyRow:
        kept = self._step - self._shape.count < step <= self._step
        mean, most = (array_[step % self._shape.count] if kept else UNKNOWN for array_ in (self._means, self._most))
        known = not math.isnan(mean) and mean != DOWN
        return {
            "time": step * self._shape.step_s,
            "latency_us": round(mean) if known else None,
            "latency_max_us": round(most) if known else None,
            "down": mean == DOWN,
        }


class EndHistory:
    """The history of one end of a link. A large cluster reports a thousand ends a second, so reports are summed up, and
    added to the rings only when the step ends or the history is read."""

    __slots__ = ("_bucket", "_rings", "_was_up")

    def __init__(self) -> None:
        self._rings = {frame: Ring(shape) for frame, shape in FRAMES.items()}
        self._bucket, self._was_up = Bucket(), False

    def add(self, step: int, latency_us: float | None, connected: bool) -> None:
        bucket = self._bucket
        if step > bucket.step:
            self._flush(step)
            bucket = self._bucket
        elif step < bucket.step:
            return
        if not connected:
            bucket.down = True
        elif not self._was_up:
            self._first_up()
        if connected and latency_us is not None:
            bucket.sum_us += latency_us
            bucket.count += 1
            bucket.most_us = max(bucket.most_us, latency_us)

    def rows(self, frame: str, now_s: float) -> list[LatencyRow]:
        self._flush(self._bucket.step)
        return self._rings[frame].rows(now_s)

    def _first_up(self) -> None:
        """The link is up for the first time. Until now it was starting, which does not count as down."""
        self._was_up, self._bucket.down = True, False
        for ring in self._rings.values():
            ring.forget(self._bucket.step)

    def _flush(self, next_step: int) -> None:
        for ring in self._rings.values():
            ring.add(self._bucket)
        self._bucket = Bucket(next_step)


class LinkHistoryRings:
    def __init__(self, now_s: Callable[[], float]) -> None:
        self._now_s = now_s
        self._ends: dict[End, EndHistory] = {}

    def hear(self, node_id: int, states: tuple[LinkState, ...]) -> None:
        step = int(self._now_s()) // HOUR.step_s
        for state in states:
            history = self._ends.get((node_id, state.peer_id, state.link)) or self._begin(node_id, state)
            if history is not None:
                history.add(step, state.latency_us, state.connected)

    def _begin(self, node_id: int, state: LinkState) -> EndHistory | None:
        if len(self._ends) >= ENDS_MAX:
            return None
        return self._ends.setdefault((node_id, state.peer_id, state.link), EndHistory())

    def rows(self, node_id: int, peer_id: int, link: int, frame: str) -> list[LatencyRow]:
        """One row for each step, oldest first."""
        return (self._ends.get((node_id, peer_id, link)) or EndHistory()).rows(frame, self._now_s())

    def forget(self, keep: Collection[int]) -> None:
        """Drops the history of nodes that are no longer configured."""
        for end in [end for end in self._ends if end[0] not in keep]:
            del self._ends[end]
