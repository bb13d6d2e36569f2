"""Chart rows, with rrddata's field names: a node's newest sample, and the sum of all nodes. Pure."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence

from cluster.model import NodeState
from datacenter.api.monitoring.history import METRICS

Row = dict[str, float]
SUMMED = ("memused", "memtotal", "netin", "netout")
BRIDGED_S = 4  # a sample that just missed its two-second step must not look like a drop in the sum


def newest(node: NodeState) -> Row | None:
    if not node.online or node.sample is None:
        return None
    values = node.sample.values
    return {"time": node.sample.time_s} | {name: values[key] for name, key in METRICS.items() if key in values}


def newest_total(nodes: Iterable[NodeState], now_s: float) -> Row:
    return total(now_s, [row for node in nodes if (row := newest(node))])


def total(time_s: float, rows: Sequence[Row]) -> Row:
    """CPU usage is weighted by each node's cores."""
    found = {"time": time_s}
    for name in SUMMED:
        if values := [row[name] for row in rows if name in row]:
            found[name] = round(sum(values))
    if measured := [row for row in rows if "cpu" in row and row.get("maxcpu")]:
        cores = sum(row["maxcpu"] for row in measured)
        found["cpu"] = round(sum(row["cpu"] * row["maxcpu"] for row in measured) / cores, 4)
    return found


def total_history(histories: Iterable[Sequence[Row]]) -> list[Row]:
    """One row for each step that all the histories cover."""
    by_time = [dict(_bridged(history)) for history in histories]
    times = set.intersection(*map(set, by_time)) if by_time else set()
    return [total(time_s, [rows[time_s] for rows in by_time]) for time_s in sorted(times)]


def _bridged(history: Sequence[Row]) -> Iterator[tuple[float, Row]]:
    last: Row | None = None
    for row in history:
        if len(row) > 1:
            last = row
        yield row["time"], last if last is not None and row["time"] - last["time"] <= BRIDGED_S else row
