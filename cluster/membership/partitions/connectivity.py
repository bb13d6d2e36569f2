"""What one node knows about the links between all nodes.

Time is counted in this node's ticks, so a stalled daemon does not mistake its own pause for packet loss.
"""

from __future__ import annotations

from collections import Counter, defaultdict, deque
from collections.abc import Iterable, Set

from cluster.membership.partitions.reports import Report, Standing

MISSES, FRESH_TICKS, MEMORY_TICKS = 3, 12, 240
FLAPS = 3  # a link that fails this often within MEMORY_TICKS counts as broken in between, too
SET_BACK_MS = 30_000  # a report that is older by this much is from a clock that was set back


class Connectivity:
    def __init__(self, node_id: int) -> None:
        self.node_id, self.ticks = node_id, 0
        self._reports: dict[int, tuple[int, Report]] = {}  # with the tick at which each arrived
        self._probes: defaultdict[int, dict[int, int]] = defaultdict(dict)  # the latest tick, by sender and link
        self._misses = Counter[int]()
        self._failures: defaultdict[int, deque[int]] = defaultdict(lambda: deque(maxlen=FLAPS))
        self._time_ms = 0
        self._incomplete_at = -MEMORY_TICKS  # the last tick at which corosync lacked a link

    def on_probe(self, sender: int, link: int = 0) -> None:
        self._probes[sender][link] = self.ticks

    def on_reports(self, reports: Iterable[Report]) -> None:
        for report in reports:
            if report.node_id != self.node_id and self._is_new(report):
                self._reports[report.node_id] = self.ticks, report

    def _is_new(self, report: Report) -> bool:
        """A report's time is only compared with that of the same node's earlier reports."""
        if report.node_id not in self._reports:
            return True
        known_ms = self._reports[report.node_id][1].time_ms
        is_silent = not self.has_reported(report.node_id, self.ticks - FRESH_TICKS)
        return report.time_ms > known_ms or (is_silent and report.time_ms < known_ms - SET_BACK_MS)

    def tick(self, peers: Set[int], connected: Set[int], standing: Standing, now_ms: int, is_withdrawn: bool) -> None:
        """Counts the missed probes, and updates this node's report."""
        for peer in peers:
            if peer in connected or (self._heard_on(peer, self.ticks) and not self._lacks_two_way_link(peer)):
                self._misses[peer] = 0
            elif self.has_reported(peer, self.ticks):
                self._misses[peer] += 1
                if self._misses[peer] == MISSES:
                    self._failures[peer].append(self.ticks)
            elif not self.has_reported(peer, self.ticks - FRESH_TICKS):
                self._misses[peer] += 1  # the peer may be running, and this node may be the one that receives nothing
        self.ticks += 1
        self._reports = {
            each: self._reports[each] for each in peers if self.has_reported(each, self.ticks - MEMORY_TICKS)
        }
        self._time_ms = max(now_ms, self._time_ms + 1)
        if peers - connected:
            self._incomplete_at = self.ticks
        unheard = frozenset(filter(self._is_unheard, peers))
        heard_on = {peer: self._heard_on(peer, self.ticks - MISSES) for peer in peers - connected}
        own = Report(
            self.node_id, self._time_ms, standing, frozenset(peers - connected), unheard, is_withdrawn, heard_on
        )
        self._reports[self.node_id] = self.ticks, own

    def has_reported(self, node_id: int, since_tick: int) -> bool:
        return node_id in self._reports and self._reports[node_id][0] >= since_tick

    @property
    def has_lacked_a_link(self) -> bool:
        """Without this first-hand evidence, reports of a broken link may be recordings that someone sends again."""
        return self._incomplete_at > self.ticks - MEMORY_TICKS

    def fresh(self) -> list[Report]:
        return [report for tick, report in self._reports.values() if tick >= self.ticks - FRESH_TICKS]

    def silent(self) -> list[Report]:
        """The last reports of nodes whose daemon has stopped while their corosync is still connected."""
        fresh = self.fresh()
        stale = (report for tick, report in self._reports.values() if tick < self.ticks - FRESH_TICKS)
        return [report for report in stale if any(report.node_id not in each.unconfirmed for each in fresh)]

    def outgoing(self) -> list[Report]:
        """The reports to send to every peer, along with a probe. A healthy cluster sends none."""
        fresh = self.fresh()
        return fresh if any(each.unconfirmed or each.unheard for each in fresh) else []

    def _heard_on(self, peer: int, since_tick: int) -> int:
        return sum(1 << link for link, tick in self._probes[peer].items() if tick >= since_tick)

    def _lacks_two_way_link(self, peer: int) -> bool:
        """Both nodes receive probes, but on different links. knet needs both directions of the same one."""
        theirs = self._reports[peer][1].heard_on.get(self.node_id, 0) if peer in self._reports else 0
        return bool(theirs) and not theirs & self._heard_on(peer, self.ticks - MISSES)

    def _is_unheard(self, peer: int) -> bool:
        failures = self._failures[peer]
        return self._misses[peer] >= MISSES or (len(failures) == FLAPS and failures[0] > self.ticks - MEMORY_TICKS)
