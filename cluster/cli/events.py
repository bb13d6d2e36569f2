"""`pvecm events`: print the event log of all nodes, oldest first."""

from __future__ import annotations

import sys
from collections.abc import Iterator
from typing import TYPE_CHECKING

from cluster.cli.arguments import FORMATS, Commands, Values, number, option
from cluster.cli.output import format_time, present
from cluster.control.blocking import BlockingClient

if TYPE_CHECKING:
    from cluster.control.event_requests import Timeline

COMMANDS = Commands()
REQUEST_S = 15.0
QUORUM = {True: "with quorum", False: "without quorum", None: "(quorum unknown)"}


@COMMANDS.add(
    "events",
    "Show the event log of all nodes, with the cause of each event.",
    option("kind", "Filter by kind: membership, quorum, link, store, lock, config, task or node"),
    option("node", "Show only events recorded by this node"),
    number("since", "Show only events at or after this Unix time"),
    number("until", "Show only events at or before this Unix time"),
    number("limit", "Maximum number of events (default: 50)", minimum=1),
    option("output-format", "Output format: text (default), json, json-pretty, yaml or csv", (*FORMATS, "csv")),
)
def events(values: Values, daemon: BlockingClient) -> None:
    is_csv = values.get("output-format") == "csv"
    request = {"method": "flight.events", "limit": values.get("limit", 50), "form": "csv" if is_csv else ""}
    request |= {f"{name}s": [values[name]] for name in ("kind", "node") if name in values}
    request |= {f"{name}_s": values[name] for name in ("since", "until") if name in values}
    timeline: Timeline = daemon.call(request, REQUEST_S)
    if is_csv:
        sys.stdout.write(timeline["text"])
    else:
        present(timeline, values, _lines(timeline))


def _lines(timeline: Timeline) -> Iterator[str]:
    for row in reversed(timeline["events"]):
        user = f" ({row['user']}{' via ' + row['door'] if row['door'] else ''})" if row["user"] else ""
        cause = f" {row['cause']}" if row["cause"] else ""
        yield f"{format_time(row['time'])}  {row['node']:<12} {row['kind']:<10} {row['sentence']}{user}{cause}"
    for partition in reversed(timeline["partings"]):
        sides = "; ".join(f"{', '.join(side['nodes'])} {QUORUM[side['quorate']]}" for side in partition["parts"])
        until = format_time(partition["to_s"]) if partition["to_s"] is not None else "now"
        yield f"Network partition from {format_time(partition['from_s'])} to {until}: {sides}."
    for node in timeline["nodes"]:
        if not node["known"]:
            since = f" since {format_time(node['since_s'])}" if node["since_s"] is not None else ""
            yield f"{node['name']}: unknown{since}. {node['reason']}"
