"""`quire rescue`: restore a lost cluster's store on a new standalone node. Requires root and a running daemon."""

from __future__ import annotations

import os
import re
from typing import TYPE_CHECKING

from cluster.cli.arguments import DRY_RUN, FORMAT, Commands, Values, argument, flags
from cluster.cli.exchange import EXCHANGE_S, FORCE, IDENTITY, stage
from cluster.cli.output import format_time, present, show_plan
from cluster.control.blocking import BlockingClient
from cluster.errors import InvalidInput

if TYPE_CHECKING:
    from cluster.control.store_requests import Rescued

COMMANDS = Commands("quire")
BACKUP_NAME = re.compile(r"quire-store-.+-(\d{4}_\d\d_\d\d-\d\d_\d\d_\d\d)\.db\.gz(\.age)?")


@COMMANDS.add(
    "rescue",
    "Restore a cluster's configuration on this standalone node after all nodes have been lost.",
    argument("file", "A configuration backup (quire-store-*.db.gz[.age]), or a directory to use its newest one"),
    IDENTITY,
    FORCE,
    DRY_RUN,
    FORMAT,
)
def rescue(values: Values, daemon: BlockingClient) -> int:
    source = _newest(os.path.abspath(values["file"]))
    request = {"method": "store.rescue", "name": stage(source, values, daemon), **flags(values, "force", "dry-run")}
    result: Rescued = daemon.call(request, EXCHANGE_S)
    backup = f"{source} (last changed {format_time(result['time'])})"
    guests = ", ".join(f"{guest_id} (from {node})" for guest_id, node in result["guests"].items())
    if values.get("dry-run"):
        steps = ["Back up this node's store.", f"Replace the store with {backup}."]
        steps += [f"Assign these guests to this node: {guests}."] if guests else []
        return show_plan({"steps": steps, "warnings": result["notes"]}, values)
    lines = [f"Restored {backup} on this standalone node.", f"Backup of the previous store: {result['backup']}"]
    lines += result["notes"]
    if guests:
        lines.append(f"Guests assigned to this node: {guests}.")
        lines.append("If a guest's disks were lost, restore the guest from its Backup tab.")
    present({**result, "file": source}, values, [*lines, "Next, create the cluster again and join the new nodes."])
    return 0


def _newest(path: str) -> str:
    """`path` if it is a file; otherwise the newest backup in that directory or in its `dump` directory."""
    if not os.path.isdir(path):
        return path
    try:
        directories = filter(os.path.isdir, (path, os.path.join(path, "dump")))
        files = [(each, BACKUP_NAME.fullmatch(name)) for each in directories for name in os.listdir(each)]
    except OSError as error:
        raise InvalidInput(f"Cannot read {path}: {error.strerror}.") from None
    backups = [(match[1], os.path.join(directory, match[0])) for directory, match in files if match]
    if not backups:
        raise InvalidInput(f"No configuration backup (quire-store-*.db.gz) found in {path}.")
    return max(backups)[1]
