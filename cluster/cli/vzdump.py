"""`vzdump`: back up this node's guests, with the options of Proxmox VE's tool."""

from __future__ import annotations

import math
import sys
from typing import TYPE_CHECKING

from cluster.cli.arguments import FORMAT, Command, Values, argument, config_values, flag, option
from cluster.cli.main import run_single
from cluster.cli.task import follow
from cluster.control.blocking import BlockingClient
from cluster.errors import InvalidInput

if TYPE_CHECKING:
    from cluster.control.storage_requests import OptionalTask

FLAGS = (
    flag("all", "Back up all guests on this node"),
    flag("remove", "Prune old backups afterwards (default: 1)"),
    flag("protected", "Protect the backup from deletion and pruning"),
    flag("stdexcludes", "Skip a container's temporary files (default: 1)"),
    flag("stop", "Stop the backup that is running on this node"),
    flag("quiet", "Print only errors"),
)
# Only for --help: the command passes these to the daemon, which validates them.
BACKUP_OPTIONS = (
    option("vmid", "Comma-separated IDs of the guests to back up"),
    option("exclude", "Back up all guests except these"),
    option("pool", "Back up the guests in this pool"),
    option("node", "Run only if this is the local node's name"),
    option("storage", "Target storage (default: local)"),
    option("dumpdir", "Target directory, instead of a storage"),
    option("mode", "Backup mode: snapshot (default), suspend or stop"),
    option("compress", "Compression: 0 (none, the default), zstd, gzip, or lzo (also 1)"),
    option("zstd", "Number of zstd threads (default: 1)"),
    option("prune-backups", "Retention, such as keep-last=3,keep-daily=7"),
    option("maxfiles", "Number of backups to keep; deprecated in favor of --prune-backups"),
    option("notes-template", "Notes; can contain {{cluster}}, {{guestname}}, {{node}} and {{vmid}}"),
    option("exclude-path", "Container path or pattern to skip; can be repeated"),
    option("fleecing", "Storage for the fleecing buffer, such as enabled=1,storage=local"),
    option("tmpdir", "Directory for temporary files"),
    option("bwlimit", "Bandwidth limit in KiB/s"),
    option("ionice", "I/O priority from 0 to 8, where 8 is idle (default: 7)"),
    option("lockwait", "Minutes to wait for another backup to finish (default: 180)"),
    option("stopwait", "Minutes to wait for a guest to shut down (default: 10)"),
    option("stall-timeout", "Seconds without progress after which the backup fails (default: 300)"),
    option("script", "Hook script to run at each phase of the backup"),
    option("job-id", "Backup job ID"),
    option("mailto", "Ignored: configure notification targets instead"),
    option("mailnotification", "Ignored: always or failure"),
    option("notification-mode", "Ignored: auto, legacy-sendmail or notification-system"),
    option("performance", "Concurrent requests of a VM's full backup, such as max-workers=16"),
    option("pigz", "Ignored: number of pigz threads"),
    option("pbs-change-detection-mode", "Ignored: legacy, data or metadata"),
)


def run(values: Values, daemon: BlockingClient) -> int:
    given = config_values(values, FLAGS)
    for key, value in values["given"]:
        given[key] = f"{given[key]}\n{value}" if key == "exclude-path" and key in given else value
    if "stdout" in given:
        raise InvalidInput("Backups cannot be written to standard output.", fields={"stdout": "use --dumpdir"})
    if "ids" in values:
        given["vmid"] = ",".join(values["ids"])
    task: OptionalTask = daemon.call({"method": "backup.run", "values": given})
    if task["upid"] is not None:
        return follow(values, daemon, task["upid"], math.inf)
    if not values.get("quiet") and not values.get("stop"):
        print("None of these guests is on this node.")
    return 0


COMMAND = Command(
    "vzdump",
    "Back up guests, for example: vzdump 100 101 --storage nas --compress zstd",
    run,
    positional=(argument("ids", "IDs of the guests to back up", "words", optional=True),),
    options=(*FLAGS, FORMAT),
    open=True,
    program="",
)


def main() -> int:
    if {"--help", "-h", "help"} & set(sys.argv[1:2]):
        return run_single(COMMAND._replace(options=(*FLAGS, *BACKUP_OPTIONS, FORMAT)))
    return run_single(COMMAND)


if __name__ == "__main__":
    sys.exit(main())
