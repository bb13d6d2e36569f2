"""The arguments and helpers that the commands of `qm` and `pct` share."""

from __future__ import annotations

import math

from cluster.cli.arguments import Parameter, Values, argument, flag, number, option
from cluster.cli.task import follow
from cluster.control.blocking import BlockingClient
from cluster.guests import schema
from cluster.guests.keys import Kind

VMID = argument("vmid", "ID of the VM", "integer", minimum=100)
NEW_ID = argument("newid", "ID of the clone", "integer", minimum=100)
SNAPSHOT = argument("snapname", "Snapshot name")
TARGET = argument("target", "Target node")
TIMEOUT = number("timeout", "Seconds to wait for the shutdown", minimum=1)
SKIP_LOCK = flag("skiplock", "Ignore the VM's lock")
PURGE = flag("purge", "Also remove the guest from backup jobs")
POOL = option("pool", "Add the guest to this pool")
BANDWIDTH = number("bwlimit", "Bandwidth limit in KiB/s")
TRANSPORT = (
    option("migration_network", "Network for this migration, such as 10.1.2.0/24"),
    option("migration_type", "secure or insecure; the data is encrypted in both cases"),
)
DISK_FORMAT = option("format", "Format of the copy: raw, qcow2 or vmdk")


def settings_of(kind: Kind) -> tuple[Parameter, ...]:
    """The config keys as options. The daemon validates their values."""
    return tuple(
        Parameter(key, "boolean" if setting.format.type is schema.Type.BOOLEAN else "string", setting.description)
        for key, setting in schema.public(kind).items()
    )


SETTINGS = settings_of(Kind.MACHINE)


def guest_task(values: Values, daemon: BlockingClient, method: str, /, **fields: object) -> int:
    started = daemon.call({"method": method, "vmid": values["vmid"], **fields})
    return follow(values, daemon, started["upid"], math.inf)  # copying a disk can take hours
