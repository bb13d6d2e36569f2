"""The arguments and helpers that the commands of `qm` and `pct` share."""

from __future__ import annotations

import math
import os
import re
from functools import cache

from cluster.cli import api_schema
from cluster.cli.arguments import Parameter, Values, argument, flag
from cluster.cli.endpoints import NODE
from cluster.cli.input_files import read_file
from cluster.cli.task import follow
from cluster.control.blocking import BlockingClient

VMS, CONTAINERS = f"{NODE}/qemu", f"{NODE}/lxc"
VM, CONTAINER = f"{VMS}/{{vmid}}", f"{CONTAINERS}/{{vmid}}"
VMID = argument("vmid", "", "integer", minimum=100)
SCAN_S = 600.0
DRY_SCAN = flag("dryrun", "Show the result without changing anything")


@cache
def vm_settings() -> dict[str, Parameter]:
    """A VM's config keys: the parameters that creating and changing it have in common."""
    changed = api_schema.parameters(f"PUT {VM}/config").keys() - {"node", "vmid", "force", "import-working-storage"}
    return {name: each for name, each in api_schema.parameters(f"POST {VMS}").items() if name in changed}


def volume_or_path(text: str) -> str:
    """The daemon has another working directory."""
    return text if re.match(r"[\w.-]+:", text) else os.path.abspath(text)


def read_ssh_keys(settings: Values) -> None:
    """`--sshkeys` names a file. The keys themselves, plain or URL-encoded, are accepted too."""
    keys = settings.get("sshkeys", "")
    if keys and (os.path.exists(keys) or not re.search(r"\s|%20", keys)):
        settings["sshkeys"] = read_file("sshkeys", keys)


def guest_task(values: Values, daemon: BlockingClient, method: str, /, **fields: object) -> int:
    started = daemon.call({"method": method, "vmid": values["vmid"], **fields})
    return follow(values, daemon, started["upid"], math.inf)  # copying a disk can take hours
