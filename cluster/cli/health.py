"""`pvecm check` and `verify`: check this node, run the preflight checks, and compare the nodes."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import TYPE_CHECKING

from cluster.cli.arguments import DRY_RUN, FORMAT, Commands, Values, pick
from cluster.cli.join_tokens import JOIN_INFORMATION, join_credentials
from cluster.cli.membership import LINK_OPTIONS, NODE_ID, given_links
from cluster.cli.output import format_revision, is_text, present
from cluster.cli.terminal import printable
from cluster.control.blocking import BlockingClient

if TYPE_CHECKING:
    from cluster.control.check_requests import CheckResult, CheckStarted, LeftoversRemoved, VerifiedNode

COMMANDS = Commands(common=(FORMAT,))
REQUEST_S, WAIT_S = 25.0, 10.0
EXITS = ((0, "passed, possibly with warnings"), (1, "a check failed or could not be run"))


@COMMANDS.add("check", "Check this node, its host and the other nodes, and suggest fixes.", failed=1, exits=EXITS)
def check(values: Values, daemon: BlockingClient) -> int:
    results: list[CheckResult] = daemon.call({"method": "cluster.check"}, REQUEST_S)
    present(results, values, _lines(results))
    return _exit_code(results)


@COMMANDS.add("check create", "Check whether this node can create a cluster.", *LINK_OPTIONS, failed=1, exits=EXITS)
def check_create(values: Values, daemon: BlockingClient) -> int:
    return _preflight(values, daemon, {"method": "check.create"})


@COMMANDS.add(
    "check join",
    "Check from both sides whether this node can join a cluster. Changes nothing.",
    JOIN_INFORMATION,
    *LINK_OPTIONS,
    NODE_ID,
    failed=1,
    exits=EXITS,
)
def check_join(values: Values, daemon: BlockingClient) -> int:
    request = {"method": "check.join", **join_credentials(values, daemon), **pick(values, "nodeid")}
    return _preflight(values, daemon, request)


def _preflight(values: Values, daemon: BlockingClient, request: Mapping[str, object]) -> int:
    """Print each result as it arrives, or all of them at the end as JSON or YAML."""
    started: CheckStarted = daemon.call({**request, "links": given_links(values)}, REQUEST_S)
    seen = 0
    while True:
        state = daemon.call({"method": "check.state", "id": started["id"], "after": seen, "wait_s": WAIT_S}, REQUEST_S)
        results: list[CheckResult] = state["findings"]
        for line in _lines(results[seen:]) if is_text(values) else ():
            print(printable(line), flush=True)
        seen = len(results)
        if state["done"]:
            present(results, values)
            return _exit_code(results)


def _lines(results: list[CheckResult]) -> Iterator[str]:
    for result in results:
        yield f"{result['severity']:<8} {result['code']:<22} {result['sentence']}"
        if result["severity"] in ("warning", "error"):
            details = " ".join(filter(None, (result.get("why"), result.get("advice"))))
            command = f"Run on {result['node']}: {result['command']}" if result.get("command") else ""
            yield from (f"{'':<31} {line}" for line in (details, command) if line)


def _exit_code(results: list[CheckResult]) -> int:
    return 1 if any(each["severity"] == "error" for each in results) else 0


@COMMANDS.add("leftovers remove", "Move the files of a former cluster from this node to a backup.", DRY_RUN, failed=1)
def remove_leftovers(values: Values, daemon: BlockingClient) -> None:
    if values.get("dry-run"):
        results: list[CheckResult] = daemon.call({"method": "cluster.check"}, REQUEST_S)
        lines = [printable(each["sentence"]) for each in results if each["code"] == "leftovers"]
        print("\n".join(lines or ["This node is in a cluster; its files are in use."]))
        return
    removed: LeftoversRemoved = daemon.call({"method": "check.remove-leftovers"}, REQUEST_S)
    moved = f"Moved to the backup {removed['backup']}: {', '.join(removed['files'])}."
    present(removed, values, [moved if removed["backup"] else "No leftover files found."])


@COMMANDS.add(
    "verify",
    "Compare membership, configuration, key, store, certificates, versions and clocks across nodes.",
    failed=1,
    exits=EXITS,
)
def verify(values: Values, daemon: BlockingClient) -> int:
    result = daemon.call({"method": "cluster.verify"}, REQUEST_S)
    findings = result["findings"]
    lines = [
        f"{'Node':<20} {'Config':>6} {'Revision':>18} {'Clock':>9}  {'Version':<10} {'corosync':<10} Store",
        *map(_node_row, result["nodes"]),
        *(f"{each['severity']}: {each['sentence']} {each['advice']}" for each in findings),
        f"Result: {len(findings)} findings" if findings else "Result: OK",
    ]
    present(result, values, lines)
    return _exit_code(findings)


def _node_row(node: VerifiedNode) -> str:
    if not node["online"]:
        return f"{node['name']:<20} not responding"
    return (
        f"{node['name']:<20} {node['config_version']:>6} {format_revision(node['revision']):>18} "
        f"{node['clock_ms']:>6} ms  {node['version']:<10} {node.get('corosync') or '-':<10} {node['store_digest'][:16]}"
    )
