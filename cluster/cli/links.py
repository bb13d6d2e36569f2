"""`pvecm links`: show the measurements of the corosync links, and change the links."""

from __future__ import annotations

from collections.abc import Iterator
from typing import TYPE_CHECKING

from cluster.cli.arguments import DRY_RUN, FORMAT, Commands, Values, flag, flags, number, option, pick
from cluster.cli.membership import LINKS, given_links
from cluster.cli.output import present, show_plan
from cluster.cli.task import run_task
from cluster.control.blocking import BlockingClient

if TYPE_CHECKING:
    from cluster.control.link_requests import LinkRow

COMMANDS = Commands(common=(FORMAT,))
REQUEST_S = 30.0
STATES = {True: "up", False: "DOWN", None: "unknown"}


@COMMANDS.add(
    "links",
    "Show the state, latency and packet loss of every cluster link.",
    exits=((0, "no link is known to be down"), (1, "a link is down")),
)
def links(values: Values, daemon: BlockingClient) -> int:
    rows: list[LinkRow] = daemon.call({"method": "cluster.links"})
    present(rows, values, _lines(rows))
    return 1 if any(row["connected"] is False for row in rows) else 0


def _lines(rows: list[LinkRow]) -> Iterator[str]:
    width = max([4, *(len(name) for row in rows for name in (row["node"], row["peer"]))])
    head = f"{'Link':<4} {'Node':<{width}} {'Peer':<{width}} State    {'Now':>9} {'Average':>9} {'Max':>9} {'Loss':>7} "
    yield f"{head}{'Retries':>8} {'Flaps':>6} {'MTU':>6}  Addresses"
    for row in sorted(rows, key=lambda row: (row["link"], row["node"], row["peer"])):
        link = f"{row['link']:<4} {row['node']:<{width}} {row['peer']:<{width}} {STATES[row['connected']]:<8}"
        latency = f"{_ms(row['latency_us']):>9} {_ms(row['latency_ave_us']):>9} {_ms(row['latency_max_us']):>9}"
        loss = "-" if row["loss"] is None else f"{row['loss'] * 100:.1f} %"
        counts = f"{_or_dash(row['retries']):>8} {_or_dash(row['flaps']):>6} {row['mtu'] or '-':>6}"
        yield f"{link} {latency} {loss:>7} {counts}  {row['address']} - {row['peer_address']}"


def _ms(latency_us: int | None) -> str:
    return "-" if latency_us is None else f"{latency_us / 1000:.2f} ms"


def _or_dash(count: int | None) -> str:
    return "-" if count is None else str(count)


@COMMANDS.add(
    "links set",
    "Add, change or remove cluster links. The change is reverted unless it is confirmed.",
    *(option(f"link{link}", "NODE=ADDRESS,NODE=ADDRESS,…[,priority=N], or 'remove'") for link in LINKS),
    number("confirm-s", "Seconds until an unconfirmed change is reverted (default: 60)", minimum=1),
    flag("at-once", "Confirm automatically when all nodes reach each other on the changed links"),
    DRY_RUN,
    failed=1,
)
def change(values: Values, daemon: BlockingClient) -> int:
    if values.get("dry-run"):
        return show_plan(daemon.call({"method": "cluster.plan-links", "links": given_links(values)}), values)
    fields = flags(values, "at-once") | pick(values, "confirm-s")
    return run_task(values, daemon, {"method": "cluster.change-links", "links": given_links(values), **fields})


@COMMANDS.add(
    "links repair",
    "Change link addresses on a node without quorum, for example after all addresses have changed.",
    *(option(f"link{link}", "NODE=ADDRESS,NODE=ADDRESS,…") for link in LINKS),
    DRY_RUN,
    failed=1,
)
def repair(values: Values, daemon: BlockingClient) -> int:
    request = {"method": "cluster.repair-links", "links": given_links(values), **flags(values, "dry-run")}
    plan = daemon.call(request, REQUEST_S)
    if values.get("dry-run"):
        return show_plan(plan, values)
    lines = ["This node now uses the new addresses. Run the same command on every other node."]
    present(plan, values, lines)
    return 0


@COMMANDS.add("links confirm", "Confirm the pending link change.", DRY_RUN, failed=1)
def confirm(values: Values, daemon: BlockingClient) -> int:
    return _conclude(values, daemon, "cluster.confirm-links", "Confirm the pending link change.")


@COMMANDS.add("links revert", "Revert the pending link change.", DRY_RUN, failed=1)
def revert(values: Values, daemon: BlockingClient) -> int:
    return _conclude(values, daemon, "cluster.revert-links", "Restore the previous links on every node.")


def _conclude(values: Values, daemon: BlockingClient, method: str, step: str) -> int:
    if values.get("dry-run"):
        is_pending = daemon.call({"method": "cluster.link-trial"}) is not None
        return show_plan({"steps": [step]} if is_pending else {"obstacle": "No link change is pending."}, values)
    daemon.call({"method": method}, REQUEST_S)
    return 0
