"""`vzdump`: back up this node's guests, with the options of Proxmox VE's tool."""

from __future__ import annotations

import sys
from typing import TYPE_CHECKING

from cluster.cli.arguments import FORMAT, argument, flag, option, pick
from cluster.cli.dispatch import run_single
from cluster.cli.endpoints import NODE, ApiCommands, Invocation
from cluster.cli.local_api import LocalApi
from cluster.errors import InvalidInput

if TYPE_CHECKING:
    from cluster.control.storage_requests import OptionalTask

COMMANDS = ApiCommands("", LocalApi, common=(FORMAT,))


def back_up(call: Invocation) -> int:
    """Uses the daemon's request, because here `--node` is a condition and not the node that runs the backup."""
    values = call.values
    if values.get("stdout"):
        raise InvalidInput("Backups cannot be written to standard output.", fields={"stdout": "use --dumpdir"})
    given = call.parameters | pick(values, "node") | ({"vmid": values["ids"]} if "ids" in values else {})
    options = {name: _text(name, value) for name, value in given.items()}
    task: OptionalTask = call.daemon.call({"method": "backup.run", "values": options})
    if task["upid"] is not None:
        return call.api.wait(task["upid"])
    if not values.get("quiet") and not values.get("stop"):
        print("None of these guests is on this node.")
    return 0


def _text(name: str, value: object) -> str:
    if isinstance(value, list):
        return ("\n" if name == "exclude-path" else ",").join(value)
    return str(int(value) if isinstance(value, bool) else value)


COMMANDS.derive(
    "vzdump",
    f"POST {NODE}/vzdump",
    back_up,
    argument("ids", "IDs of the guests to back up", "words", optional=True),
    option("node", "Run only if this is the local node's name"),
    flag("stdout", "Not supported"),
    text="Back up guests, for example: vzdump 100 101 --storage nas --compress zstd",
    open=True,
)


def main() -> int:
    return run_single(COMMANDS)


if __name__ == "__main__":
    sys.exit(main())
