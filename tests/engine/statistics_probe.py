"""Queries the statistics of the lab node's corosync, and prints each result as a line of JSON."""

from __future__ import annotations

import json
import sys
from contextlib import closing

from cluster.corosync.cmap import Cmap, Map
from cluster.corosync.cpg import Cpg
from cluster.corosync.statistics import Statistics
from cluster.errors import CorosyncError
from lab.kernel import until

KEYS = ("stats.knet.node2.link0.connected", "stats.knet.node2.link0.mtu", "stats.srp.memb_ring_id.seq", "stats.no.such")
REFUSED = "CS_ERR_TRY_AGAIN"
FULL_S, RECOVERY_S = 4.0, 20.0  # the first: within the token's time-out


def compare() -> list[list[object]]:
    """Each key with its value from libcmap and from `Statistics`."""
    with closing(Cmap(Map.STATISTICS)) as theirs, closing(Statistics()) as ours:
        return [[key, theirs.number(key), ours.number(key)] for key in KEYS]


def query_while_full() -> None:
    """Query while corosync's queue is full, and afterwards. A line on stdin means that the peer stopped or resumed."""
    with closing(Statistics()) as statistics, closing(Cpg()) as group:
        group.join("asking")
        report("ready")
        sys.stdin.readline()
        until(lambda: _is_full(group, statistics), FULL_S, "corosync takes more and more")
        report(_query(statistics))
        sys.stdin.readline()
        until(lambda: _query(statistics) != REFUSED, RECOVERY_S, "corosync takes no questions")
        report(_query(statistics))


def report(result: object) -> None:
    print(json.dumps(result), flush=True)


def _is_full(group: Cpg, statistics: Statistics) -> bool:
    """Send until the group refuses. It has its own limit, and may accept more later."""
    while group.multicast(b"." * 1000):
        pass
    return _query(statistics) == REFUSED


def _query(statistics: Statistics) -> str:
    try:
        return type(statistics.number("stats.srp.mcast_retx")).__name__
    except CorosyncError as error:
        return error.status


if __name__ == "__main__":
    report(compare()) if sys.argv[1] == "compare" else query_while_full()
