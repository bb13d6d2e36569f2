"""Restore a guest from a backup, for `qmrestore` and `pct restore`."""

from __future__ import annotations

import math
import os
import re
from typing import TYPE_CHECKING

from cluster.cli.arguments import Values, argument, flag, flags, number, option
from cluster.cli.task import follow
from cluster.control.blocking import BlockingClient

if TYPE_CHECKING:
    from cluster.control.backup_requests import RestoreStarted

ARCHIVE = argument("archive", "Volume ID or path of the backup")
OPTIONS = (
    option("storage", "Target storage (default: each disk's original storage)"),
    flag("force", "Overwrite an existing guest with this ID"),
    flag("unique", "Generate new MAC addresses"),
    flag("start", "Start the guest after restoring it"),
    option("pool", "Add the guest to this pool"),
    number("bwlimit", "Bandwidth limit in KiB/s"),
)


def restore(type_: str, values: Values, daemon: BlockingClient) -> int:
    archive = values["archive"]
    request = {
        "method": "backup.restore",
        "type": type_,
        "vmid": values["vmid"],
        "values": dict(values.get("given", ())),
        "volume": archive if re.match(r"[\w.-]+:", archive) else os.path.abspath(archive),
        "storage": values.get("storage", ""),
        "pool": values.get("pool", ""),
        "limit_kib_s": values.get("bwlimit"),
        "live": bool(values.get("live-restore")),
        "ignore_errors": bool(values.get("ignore-unpack-errors")),
    }
    started: RestoreStarted = daemon.call(request | flags(values, "force", "unique", "start"), timeout_s=30)
    return follow(values, daemon, started["upid"], math.inf)
