"""Follows a recovery or a rebalancing, and estimates when it ends."""

from __future__ import annotations

from collections import deque

from cluster.ceph.maps import Maps
from cluster.ceph.summary_types import Recovery

WINDOW_S, MEASURED_MIN_S = 120.0, 10.0


class RecoveryTracker:
    """Progress is relative to the largest backlog that this node has seen since the data was last in place."""

    def __init__(self) -> None:
        self._peak = 0
        self._backlogs: deque[tuple[float, int]] = deque()

    def update(self, maps: Maps, now_s: float) -> Recovery | None:
        if not maps.has_manager:
            return None
        activity = maps.activity
        backlog = activity.degraded + activity.misplaced
        self._peak = max(self._peak, backlog) if backlog else 0
        is_moving = any("recovering" in each or "backfilling" in each for each in maps.pg_states)
        is_running = bool(backlog and (activity.recovery_objects or is_moving))
        if not is_running:
            self._backlogs.clear()
        if not backlog:
            return None
        return Recovery(
            degraded=activity.degraded,
            misplaced=activity.misplaced,
            progress=1 - backlog / self._peak,
            is_running=is_running,
            remaining_s=self._estimate(backlog, activity.recovery_objects, now_s) if is_running else None,
        )

    def _estimate(self, backlog: int, reported_rate: int, now_s: float) -> int | None:
        """Ceph's own rate fluctuates, so it is used only until the backlog has shrunk for a while."""
        self._backlogs.append((now_s, backlog))
        while now_s - self._backlogs[0][0] > WINDOW_S or self._backlogs[0][1] < backlog:
            self._backlogs.popleft()
        first_s, first = self._backlogs[0]
        rate = (first - backlog) / (now_s - first_s) if now_s - first_s >= MEASURED_MIN_S else reported_rate
        return round(backlog / rate) if rate else None
