"""`pvecm alerts`: list active alerts and test a notification target."""

from __future__ import annotations

from collections.abc import Collection, Iterator
from typing import TYPE_CHECKING, Any

from cluster.cli.arguments import DRY_RUN, FORMAT, Commands, Values, argument, pick
from cluster.cli.output import format_time, present, show_plan
from cluster.control.blocking import BlockingClient

if TYPE_CHECKING:
    from cluster.control.alert_requests import TestResult

COMMANDS = Commands(common=(FORMAT,))
TEST_S = 60.0


@COMMANDS.add("alerts", "List active alerts.", exits=((0, "no active alerts"), (1, "active alerts")))
def alerts(values: Values, daemon: BlockingClient) -> int:
    overview = daemon.call({"method": "alert.list"})
    present(overview, values, _lines(overview["current"], overview.get("unrouted", ())))
    return 1 if overview["current"] else 0


def _lines(active: list[dict[str, Any]], unrouted: Collection[str]) -> Iterator[str]:
    for alert in active:
        if alert["silenced"]:
            state = "silenced"
        elif alert["key"] in unrouted:
            state = "no target"
        else:
            state = "notified" if alert["told"] else "not yet notified"
        yield f"{format_time(alert['since_s'])}  {alert['kind']:<16} {alert['sentence']} ({state})"
    if not active:
        yield "No active alerts."


@COMMANDS.add(
    "alerts test",
    "Send a test notification and show the target's response.",
    argument(
        "type",
        "Target type: smtp, webhook, ntfy, gotify or heartbeat",
        choices=("smtp", "webhook", "ntfy", "gotify", "heartbeat"),
    ),
    argument("id", "Target name"),
    DRY_RUN,
    failed=1,
    exits=((0, "delivered"), (1, "not delivered")),
)
def test(values: Values, daemon: BlockingClient) -> int:
    if values.get("dry-run"):
        step = f"Send a test notification to the {values['type']} target {values['id']}."
        return show_plan({"steps": [step]}, values)
    result: TestResult = daemon.call({"method": "alert.test", **pick(values, "type", "id")}, TEST_S)
    present(result, values, [result["answer"]])
    return 0 if result["arrived"] else 1
