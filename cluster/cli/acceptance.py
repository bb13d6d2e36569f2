"""`pvecm acceptance-test` and `pvecm acceptance-report`."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cluster.cli.arguments import DRY_RUN, FORMAT, Commands, Values, option, pick
from cluster.cli.output import present, show_plan
from cluster.cli.task import follow
from cluster.control.blocking import BlockingClient
from cluster.errors import NotFound

if TYPE_CHECKING:
    from cluster.control.acceptance_requests import AcceptanceReport

COMMANDS = Commands(common=(FORMAT,))
START_S, FOLLOW_S = 60.0, 86400.0


@COMMANDS.add(
    "acceptance-test",
    "Test KVM, storages, bridges, live migration and backups with temporary VMs. Ctrl-C stops the test.",
    option("nodes", "Nodes to test, such as alpha,beta (default: all)"),
    option("storages", "Storages to test (default: all)"),
    option("reset", "An empty node that its watchdog is to reset, to time a failover"),
    DRY_RUN,
    failed=1,
)
def acceptance_test(values: Values, daemon: BlockingClient) -> int:
    lists = {key: text.replace(",", " ").split() for key, text in pick(values, "nodes", "storages").items()}
    selection = {**lists, **pick(values, "reset")}
    if values.get("dry-run"):
        return show_plan({"steps": daemon.call({"method": "acceptance.plan", **selection}, START_S)}, values)
    upid = daemon.call({"method": "acceptance.start", **selection}, START_S)["upid"]
    return follow(values, daemon, upid, FOLLOW_S, stops=True)


@COMMANDS.add(
    "acceptance-report", "Print the report of the last acceptance test, without secrets or addresses.", failed=1
)
def acceptance_report(values: Values, daemon: BlockingClient) -> None:
    found: AcceptanceReport | None = daemon.call({"method": "acceptance.read"})
    if found is None:
        raise NotFound("No acceptance test has run yet. Start one with pvecm acceptance-test.")
    present({"status": found["status"], "report": found["report"]}, values, found["report"].splitlines())
