"""`pvecm store log|show|diff|restore|conflicts|conflict`: browse and restore the history of the store."""

from __future__ import annotations

import sys
from typing import TYPE_CHECKING

from cluster.cli.arguments import DRY_RUN, FORMAT, INVALID, Commands, Values, argument, flag, number, option, pick
from cluster.cli.output import format_revision, format_time, is_text, present, show_plan
from cluster.cli.store import CONSISTENT, PATH, REQUEST_ID, print_file, read
from cluster.cli.terminal import print_error, printable
from cluster.control.blocking import BlockingClient
from cluster.errors import InvalidInput

if TYPE_CHECKING:
    from cluster.control.store_requests import Diff, DiscardedChange, HistoryEntry, HistoryPage, PastContent, Restored

COMMANDS = Commands(common=(FORMAT,))
REQUEST_S = 30.0
PAGE_SIZE = 200
REVISION_HELP = "Revision as shown by 'pvecm store log', such as 4.17 or just 17"
LIMIT = number("limit", "Maximum number of changes (default: 50)", minimum=1)


@COMMANDS.add(
    "store log",
    "List changes to the store, newest first.",
    argument("path", "List only changes to this path", optional=True),
    LIMIT,
)
def log(values: Values, daemon: BlockingClient) -> None:
    changes: list[HistoryEntry] = []
    request = {"method": "store.history", "path": values.get("path", "")}
    while remaining := values.get("limit", 50) - len(changes):
        page: HistoryPage = daemon.call(request | {"limit": min(remaining, PAGE_SIZE)}, REQUEST_S)
        for change in page["changes"] if is_text(values) else ():
            print(printable(_log_line(change)))
        changes += page["changes"]
        if not page["more"] or not page["changes"]:
            break
        request["before"] = changes[-1]["revision"][1]
    present(changes, values)


def _log_line(change: HistoryEntry) -> str:
    paths = " ".join(
        f"-{path['path']}" if path["kind"] == "removed" else path["path"] + ("/" if path["kind"] == "dir" else "")
        for path in change["paths"]
    )
    return f"{format_revision(change['revision']):<10} {format_time(change['time_s'])}  {_author(change)}: {paths}"


def _author(change: HistoryEntry | DiscardedChange) -> str:
    return f"{change['user']} via {change['door']} on {change['node']}"


@COMMANDS.add(
    "store show",
    "Print a file at a given revision, or its current content with --consistent.",
    argument("path", "Path in the store, or PATH@REVISION"),
    option("revision", REVISION_HELP),
    CONSISTENT,
    exits=((1, "no such file at that revision"),),
)
def show_file(values: Values, daemon: BlockingClient) -> int | None:
    if values.get("consistent"):
        return read(values, daemon)
    path, separator, revision = values["path"].rpartition("@")
    if "revision" in values:
        path, revision = values["path"], values["revision"]
    elif not separator:
        raise InvalidInput(INVALID, fields={"revision": "use PATH@REVISION, --revision or --consistent"})
    past: PastContent = daemon.call({"method": "store.show", "path": path, "revision": revision}, REQUEST_S)
    if past["kind"] != "file":
        state = "was a directory" if past["kind"] == "dir" else "did not exist"
        print_error(f"{path} {state} at revision {format_revision(past['revision'])}.")
        return 1
    print_file(path, past["data"] or b"", values)
    return 0


@COMMANDS.add(
    "store diff",
    "Compare two revisions of a file.",
    PATH,
    argument("older", REVISION_HELP),
    argument("newer", "Revision to compare it with (default: the current one)", optional=True),
)
def diff(values: Values, daemon: BlockingClient) -> None:
    result: Diff = daemon.call({"method": "store.diff", **pick(values, "path", "older", "newer")}, REQUEST_S)
    notice = [f"{result['path']} is binary or too large to compare."] if result["binary"] else []
    present(result, values, [*notice, *result["lines"]])


@COMMANDS.add(
    "store restore",
    "Restore the settings in a file or directory to an earlier revision, as a new change.",
    argument("path", "Path in the store, or / for all settings"),
    argument("revision", REVISION_HELP),
    REQUEST_ID,
    DRY_RUN,
)
def restore(values: Values, daemon: BlockingClient) -> int:
    path = values["path"].strip("/")
    return _restore(values, daemon, {"method": "store.restore", "path": path, "revision": values["revision"]})


def _restore(values: Values, daemon: BlockingClient, request: Values) -> int:
    options = {"door": "cli", "dry_run": bool(values.get("dry-run")), **pick(values, "request-id")}
    result: Restored = daemon.call(request | options, REQUEST_S)
    notes = [
        *(f"Returns: {each['description']}" for each in result["returning"]),
        *result["warnings"],
        *(f"Skipped {each['path']}: {each['reason']}" for each in result["skipped"]),
    ]
    nothing = "Nothing else to restore." if result["skipped"] else "No differences; nothing to restore."
    if values.get("dry-run"):
        source = f"to revision {values['revision']}" if "revision" in values else "from the discarded change"
        deleted = set(result["deleted"])
        steps = [f"Delete {path}." if path in deleted else f"Restore {path} {source}." for path in result["paths"]]
        return show_plan({**result, "steps": steps, "warnings": notes if steps else [*notes, nothing]}, values)
    done = f"Restored in revision {format_revision(result['revision'])}." if result["revision"] else nothing
    present(result, values, [*result["paths"], *notes, done])
    return 0


@COMMANDS.add("store conflicts", "List this node's changes that the cluster discarded.", LIMIT)
def conflicts(values: Values, daemon: BlockingClient) -> None:
    request = {"method": "store.conflicts", "limit": values.get("limit", 50)}
    changes: list[DiscardedChange] = daemon.call(request, REQUEST_S)
    present(changes, values, map(_conflict_line, changes))


def _conflict_line(change: DiscardedChange) -> str:
    return (
        f"{change['id']}  {format_time(change['time_s'])}  {format_revision(change['revision'])}  {_author(change)}, "
        f"made {format_time(change['made_s'])}: {', '.join(_operations(change))}"
    )


def _operations(change: DiscardedChange) -> list[str]:
    return [f"{each['what']} {each['path']}" for each in change["operations"]]


@COMMANDS.add(
    "store conflict",
    "Show or reapply a discarded change.",
    argument("conflict", "ID as shown by 'pvecm store conflicts'"),
    flag("restore", "Reapply the change, overwriting the current settings"),
    REQUEST_ID,
    DRY_RUN,
)
def conflict(values: Values, daemon: BlockingClient) -> int:
    if values.get("restore"):
        return _restore(values, daemon, {"method": "store.conflict-restore", "id": values["conflict"]})
    change: DiscardedChange = daemon.call({"method": "store.conflict", "id": values["conflict"]}, REQUEST_S)
    if not is_text(values):
        operations = [{**each, "data": (each["data"] or b"").decode(errors="replace")} for each in change["operations"]]
        present({**change, "operations": operations}, values)
        return 0
    for each in change["operations"]:
        print(printable(f"# {each['what']} {each['path']}"), flush=True)
        sys.stdout.buffer.write(each["data"] or b"")
        sys.stdout.buffer.flush()
    return 0
