"""`pvesm`: manage storages and their volumes."""

from __future__ import annotations

import os
import sys
from collections.abc import Callable, Iterable
from functools import partial

from cluster.cli import volume_streams
from cluster.cli.arguments import DRY_RUN, FORMAT, INVALID, Values, argument, flag, number
from cluster.cli.dispatch import dispatch
from cluster.cli.endpoints import NODE, ApiCommands, Invocation, as_lines, as_table
from cluster.cli.input_files import read_file
from cluster.cli.output import OUTPUT, present, print_result
from cluster.cli.storage_output import prune_lines, status_lines, volume_lines
from cluster.cli.terminal import print_error, printable
from cluster.cli.web_api import WebApi
from cluster.control.blocking import BlockingClient
from cluster.errors import InvalidInput, NotFound

COMMANDS = ApiCommands("pvesm", WebApi)
STORAGE = f"{NODE}/storage/{{storage}}"
CONTENT = f"{STORAGE}/content"
# The arguments and the columns of each scan.
_SCANS = {
    "nfs": ("<server>", "path options"),
    "cifs": ("<server>", "share description"),
    "lvm": ("", "vg"),
    "lvmthin": ("<vg>", "lv"),
    "zfs": ("", "pool"),
}
_RETENTION = (
    flag("keep-all", "Keep all backups"),
    *(
        number(f"keep-{each}", f"Number of {each} backups to keep")
        for each in ("last", "hourly", "daily", "weekly", "monthly", "yearly")
    ),
)


def configure(call: Invocation) -> int:
    """`--keyring` names a file. The key itself is accepted too."""
    if os.path.isfile(keyring := call.parameters.get("keyring", "")):
        call.parameters["keyring"] = read_file("keyring", keyring)
    return call.run()


def show_status(call: Invocation) -> None:
    if not (rows := call.request()) and "storage" in call.values:
        raise NotFound(f"storage '{call.values['storage']}' does not exist")
    present(rows, call.values, status_lines(rows))


def list_volumes(lines: Callable[[list[Values]], Iterable[str]], call: Invocation) -> None:
    """Damaged backups are reported on standard error, because scripts parse the columns."""
    present(rows := call.request(), call.values, lines(rows))
    for row in rows:
        if "damaged" in row:
            print_error(f"{row['volid']}: {row['damaged']}")


def free(call: Invocation) -> int:
    call.parameters["storage"] = call.parameters.get("storage") or _split(call.parameters["volume"])[0]
    return call.run()


def prune(call: Invocation) -> int | None:
    if keep := ",".join(f"{name}={value:d}" for name, value in call.values.items() if name.startswith("keep-")):
        call.parameters["prune-backups"] = keep
    if call.values.get("dry-run"):
        list_volumes(prune_lines, call._replace(endpoint=f"GET {STORAGE}/prunebackups"))
        return None
    return call.run()


def scan(columns: str, call: Invocation) -> None:
    print_result(call.values | {"noborder": True, "noheader": True}, call.request(), columns.split())


def _split(volume: str) -> list[str]:
    if ":" not in volume:
        raise InvalidInput(INVALID, fields={"volume": "must be a volume ID, such as local:iso/debian.iso"})
    return volume.split(":", 1)


COMMANDS.derive("add <type> <storage>", "POST /storage", configure, *OUTPUT, bare_flags=True)
COMMANDS.derive("set <storage>", "PUT /storage/{storage}", configure, *OUTPUT, bare_flags=True)
COMMANDS.derive("remove <storage>", "DELETE /storage/{storage}", as_table(), *OUTPUT, bare_flags=True)
COMMANDS.derive("status", f"GET {NODE}/storage", show_status, FORMAT)
COMMANDS.derive("list <storage>", f"GET {CONTENT}", partial(list_volumes, volume_lines), FORMAT, without="references")
COMMANDS.derive(
    "alloc <storage> <vmid> <filename> <size>",
    f"POST {CONTENT}",
    as_lines(lambda volume: [f"successfully created '{volume}'"]),
)
COMMANDS.derive("free <volume>", f"DELETE {CONTENT}/{{volume}}", free)
COMMANDS.derive("extractconfig <volume>", f"GET {NODE}/vzdump/extractconfig", as_lines(str.splitlines))
COMMANDS.derive(
    "prune-backups <storage>", f"DELETE {STORAGE}/prunebackups", prune, *_RETENTION, DRY_RUN, without="prune-backups"
)
for _type, (_arguments, _columns) in _SCANS.items():
    COMMANDS.derive(
        f"scan {_type} {_arguments}", f"GET {NODE}/scan/{_type}", partial(scan, _columns), FORMAT, open=True
    )
    COMMANDS.alias(f"{_type}scan", f"scan {_type}")
COMMANDS.unsupported("Quire has no iSCSI or Proxmox Backup Server storages.", "scan iscsi", "scan pbs")
COMMANDS["iscsiscan"] = COMMANDS["scan iscsi"]._replace(name="iscsiscan", alias_of="scan iscsi")
COMMANDS.update(volume_streams.COMMANDS)


@COMMANDS.add("path", "Print the path of a volume.", argument("volume", ""))
def show_path(values: Values, daemon: BlockingClient) -> None:
    storage, name = _split(values["volume"])
    print(printable(daemon.call({"method": "volume.path", "storage": storage, "volume": name}, timeout_s=60)))


@COMMANDS.add("apiinfo", "Print the version of the storage plugin API. It is 0, because Quire loads no plugins.")
def show_api_version(_values: Values, _daemon: BlockingClient) -> None:
    print("APIVER 0\nAPIAGE 0")


def main() -> int:
    return dispatch(COMMANDS)


if __name__ == "__main__":
    sys.exit(main())
