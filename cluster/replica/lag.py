"""Measures which members are late with their acknowledgements, and by how many bytes."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass

LATE_MS = 10_000
SAMPLE_BYTES = 64 << 10  # the resolution of the backlog
SAMPLES_MAX = 4096


@dataclass(frozen=True, slots=True)
class LateMember:
    """A member whose acknowledgement of `bytes` has been outstanding for `for_ms`."""

    node_id: int
    for_ms: int
    bytes: int


class LagTracker:
    """The members' backlogs within one epoch."""

    def __init__(self) -> None:
        self._bytes = 0
        self._samples: list[tuple[int, int]] = []  # log index, cumulative bytes
        self._due: dict[int, tuple[int, int]] = {}  # node ID → awaited index, since when (ms)

    def appended(self, index: int, size: int) -> None:
        self._bytes += size
        if self._samples and self._bytes - self._samples[-1][1] < SAMPLE_BYTES:
            return
        self._samples.append((index, self._bytes))
        del self._samples[:-SAMPLES_MAX]

    def bytes_after(self, index: int) -> int:
        """An upper bound on the bytes appended after `index`."""
        passed = next((size for at, size in reversed(self._samples) if at <= index), 0)
        return self._bytes - passed

    def late_members(self, now_ms: int, acked: Mapping[int, int], last_index: int) -> tuple[LateMember, ...]:
        """The late members, by ID. A member without any Ack is still synchronizing, and is not reported."""
        self._due = {node_id: due for node_id, due in self._due.items() if acked.get(node_id, last_index) < due[0]}
        for node_id, index in acked.items():
            if index < last_index:
                self._due.setdefault(node_id, (last_index, now_ms))
        return tuple(
            LateMember(node_id, now_ms - since_ms, self.bytes_after(acked[node_id]))
            for node_id, (_, since_ms) in sorted(self._due.items())
            if now_ms - since_ms >= LATE_MS
        )
