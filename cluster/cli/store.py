"""`pvecm store ls|read|write|verify|outcome`: access the configuration store without the mount."""

from __future__ import annotations

import base64
import sys
from typing import TYPE_CHECKING

from cluster.cli.arguments import DRY_RUN, FORMAT, Commands, Values, argument, flag, option, pick
from cluster.cli.output import format_revision, format_time, is_text, present, show_plan
from cluster.control.blocking import BlockingClient
from cluster.errors import InvalidInput, NotFound

if TYPE_CHECKING:
    from cluster.control.store_requests import (
        ChangeOutcome,
        DirectoryEntry,
        FileContent,
        ScrubReport,
        Verification,
        Written,
    )

COMMANDS = Commands(common=(FORMAT,))
FILE_SIZE_MAX = 1 << 20
VERIFY_S, WRITE_S = 60.0, 15.0

PATH = argument("path", "Path in the store, such as user.cfg")
DIRECTORY = argument("path", "Directory in the store (default: the root)", optional=True)
REQUEST_ID = option("request-id", "Unique ID of the request; a retry with the same ID is applied only once")
CONSISTENT = flag("consistent", "Include all writes acknowledged on any node (requires quorum)")


@COMMANDS.add(
    "store verify", "Verify the checksums of this node's store.", exits=((0, "intact"), (1, "corruption found"))
)
def verify(values: Values, daemon: BlockingClient) -> int:
    result: Verification = daemon.call({"method": "store.verify"}, VERIFY_S)
    health = daemon.call({"method": "store.health"}, VERIFY_S)
    findings = [*result["findings"], *filter(None, [health["trouble"]])]
    lines = [
        f"Revision: {format_revision(result['revision'])}",
        f"Entries:  {result['entries']}",
        f"Digest:   {result['digest']}",
        f"Scrub:    {_last_scrub(health['scrub'])}",
        *(f"Quarantined: {each['path']}: {each['reason']}" for each in health["quarantine"]),
        f"Result:   {len(findings)} findings" if findings else "Result:   OK",
    ]
    data = {**result, **pick(health, "scrub", "quarantine"), "findings": findings, "ok": not findings}
    present(data, values, lines, findings)
    return 1 if findings else 0


def _last_scrub(scrub: ScrubReport | None) -> str:
    if scrub is None:
        return "none since the daemon started"
    return f"{format_time(scrub['time_s'])}, {scrub['rows']} rows, {len(scrub['findings'])} findings"


@COMMANDS.add("store ls", "List a directory of the store.", DIRECTORY, CONSISTENT)
def list_(values: Values, daemon: BlockingClient) -> None:
    _catch_up(values, daemon)
    entries: list[DirectoryEntry] = daemon.call({"method": "store.list", "path": values.get("path", "")})
    lines = (f"{each['size']:>8}  {each['name']}{'/' if each['type'] == 'dir' else ''}" for each in entries)
    present(entries, values, lines)


@COMMANDS.add("store read", "Print a file from the store.", PATH, CONSISTENT)
def read(values: Values, daemon: BlockingClient) -> None:
    _catch_up(values, daemon)
    file: FileContent = daemon.call({"method": "store.read", "path": values["path"]})
    print_file(values["path"], file["data"], values)


def _catch_up(values: Values, daemon: BlockingClient) -> None:
    if values.get("consistent"):
        daemon.call({"method": "store.point", "consistent": True})


def print_file(path: str, data: bytes, values: Values) -> None:
    """Write the raw bytes. JSON and YAML contain the text, or base64 if the file is not UTF-8."""
    if is_text(values):
        sys.stdout.buffer.write(data)
        return
    try:
        present({"path": path, "content": data.decode()}, values)
    except UnicodeDecodeError:
        present({"path": path, "base64": base64.b64encode(data).decode()}, values)


@COMMANDS.add(
    "store write",
    "Create or replace a file from standard input, and print the new revision.",
    PATH,
    option("digest", "Write only if the file's current content has this SHA-1 digest"),
    REQUEST_ID,
    DRY_RUN,
)
def write(values: Values, daemon: BlockingClient) -> int:
    data = sys.stdin.buffer.read(FILE_SIZE_MAX + 1)
    if len(data) > FILE_SIZE_MAX:
        raise InvalidInput(f"The input is too large: a file in the store can have at most {FILE_SIZE_MAX} bytes.")
    if values.get("dry-run"):
        return _plan_write(values, daemon, data)
    request = {"method": "store.write", "data": data, "door": "cli", **pick(values, "path", "digest", "request-id")}
    written: Written = daemon.call(request, WRITE_S)
    present(written, values, [format_revision(written["revision"])])
    return 0


def _plan_write(values: Values, daemon: BlockingClient, data: bytes) -> int:
    """Compare with this node's copy of the file. This does not check whether the store is writable."""
    import hashlib

    path = values["path"]
    try:
        file: FileContent = daemon.call({"method": "store.read", "path": path})
    except NotFound:
        digest, action = "", f"Create {path}"
    else:
        digest = hashlib.sha1(file["data"], usedforsecurity=False).hexdigest()
        action = f"Replace {path} ({len(file['data'])} bytes)"
    obstacle = f"{path} has changed: the digest does not match." if values.get("digest", digest) != digest else ""
    return show_plan({"steps": [f"{action} with {len(data)} bytes."], "obstacle": obstacle}, values)


@COMMANDS.add(
    "store outcome",
    "Show whether a write was applied.",
    argument("request-id", "The --request-id of the write, which can have been sent to any node"),
    exits=((0, "applied"), (1, "failed permanently"), (2, "not yet known")),
)
def outcome(values: Values, daemon: BlockingClient) -> int:
    result: ChangeOutcome = daemon.call({"method": "store.outcome", "request_id": values["request-id"]})
    detail = format_revision(result["revision"]) if result["outcome"] == "ok" else result["message"]
    present(result, values, [f"{result['outcome'].upper()} {detail}"])
    return {"ok": 0, "failed": 1}.get(result["outcome"], 2)
