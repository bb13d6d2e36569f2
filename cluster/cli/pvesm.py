"""`pvesm`: manage storages and their volumes."""

from __future__ import annotations

import sys
from functools import partial

from cluster.cli import main as pvecm
from cluster.cli.arguments import DRY_RUN, FORMAT, INVALID, Commands, Values, argument, flag, number, option, pick
from cluster.cli.endpoints import NODE, Api, add_call, finish_task, print_result
from cluster.cli.output import present
from cluster.cli.terminal import printable
from cluster.control.blocking import BlockingClient
from cluster.errors import InvalidInput, NotFound

COMMANDS = Commands("pvesm")
STORAGE, VOLUME = argument("storage", "Storage ID"), argument("volume", "Volume ID, such as local:iso/debian.iso")
CONTENT = option("content", "Only this content type, such as images")
_SCANS = {
    "nfs": (("server",), ("path", "options")),
    "cifs": (("server",), ("share", "description")),
    "lvm": ((), ("vg",)),
    "lvmthin": (("vg",), ("lv",)),
    "zfs": ((), ("pool",)),
}

add_call(COMMANDS, "add", "Add a storage.", "POST /storage", argument("type", "Storage type"), STORAGE, silent=True)
add_call(COMMANDS, "set", "Change a storage.", "PUT /storage/{storage}", STORAGE, silent=True)
add_call(COMMANDS, "remove", "Remove a storage, and keep its data.", "DELETE /storage/{storage}", STORAGE)


@COMMANDS.add(
    "status",
    "Show the usage of this node's storages, in KiB.",
    option("storage", "Only this storage"),
    CONTENT,
    flag("enabled", "Only enabled storages"),
    option("target", "Only storages that are shared with this node"),
    FORMAT,
)
def status(values: Values, daemon: BlockingClient) -> None:
    rows = Api(daemon).request(
        "GET", f"{NODE}/storage", pick(values, "storage", "content", "enabled", "target").items()
    )
    if "storage" in values and not rows:
        raise NotFound(f"storage '{values['storage']}' does not exist")
    lines = [("Name", "Type", "Status", "Total", "Used", "Available", "%")]
    for row in sorted(rows, key=lambda each: each["storage"]):
        total, used, free = (row.get(name, 0) >> 10 for name in ("total", "used", "avail"))
        state = "disabled" if not row.get("enabled", 1) else "active" if row.get("active") else "inactive"
        share = "N/A" if state == "disabled" else f"{used / (total or 1):.2%}"
        lines.append((row["storage"], row["type"], state, total, used, free, share))
    width = max(len(line[0]) for line in lines)
    present(rows, values, ("{:<{w}} {:>10} {:>10} {:>15} {:>15} {:>15} {:>8}".format(*line, w=width) for line in lines))


@COMMANDS.add("list", "List the volumes on a storage.", STORAGE, CONTENT, number("vmid", "Only this guest's"), FORMAT)
def list_volumes(values: Values, daemon: BlockingClient) -> None:
    rows = Api(daemon).request("GET", content_path(values["storage"]), pick(values, "content", "vmid").items())
    lines = [["Volid", "Format", "Type", "Size", "VMID"]]
    lines += [[str(row.get(name, "")) for name in ("volid", "format", "content", "size", "vmid")] for row in rows]
    first, size = (max(len(line[column]) for line in lines) for column in (0, 3))
    present(rows, values, ("{:<{a}} {:<7} {:<9} {:>{b}} {}".format(*line, a=first, b=size).rstrip() for line in lines))


@COMMANDS.add(
    "alloc",
    "Create an empty disk image.",
    STORAGE,
    argument("vmid", "ID of the owner", "integer", minimum=100),
    argument("filename", "Name of the volume, or '' for the next free one"),
    argument("size", "Size in KiB, or with the suffix M or G"),
    option("format", "raw, qcow2, vmdk or subvol"),
)
def allocate(values: Values, daemon: BlockingClient) -> None:
    given = pick(values, "vmid", "filename", "size", "format")
    print(f"successfully created '{Api(daemon).request('POST', content_path(values['storage']), given.items())}'")


@COMMANDS.add("free", "Delete a volume.", VOLUME, option("storage", "Its storage, if the volume is only a name"))
def free(values: Values, daemon: BlockingClient) -> int:
    return finish_task(values, daemon, Api(daemon).request("DELETE", _volume_path(values)))


@COMMANDS.add("path", "Print the path of a volume.", VOLUME)
def path(values: Values, daemon: BlockingClient) -> None:
    print(printable(Api(daemon).request("GET", _volume_path(values))["path"]))


@COMMANDS.add("extractconfig", "Print the guest configuration in a backup.", VOLUME)
def extract_config(values: Values, daemon: BlockingClient) -> None:
    print_result(values, Api(daemon).request("GET", f"{NODE}/vzdump/extractconfig", [("volume", values["volume"])]))


@COMMANDS.add(
    "prune-backups",
    "Delete the backups that the retention does not keep.",
    STORAGE,
    *(
        number(f"keep-{each}", f"Number of {each} backups to keep")
        for each in ("last", "hourly", "daily", "weekly", "monthly", "yearly")
    ),
    number("vmid", "Only this guest's"),
    option("type", "Only qemu or lxc"),
    DRY_RUN,
)
def prune(values: Values, daemon: BlockingClient) -> int:
    keep = ",".join(f"{name}={value}" for name, value in values.items() if name.startswith("keep-"))
    given = pick(values, "vmid", "type") | ({"prune-backups": keep} if keep else {})
    path = content_path(values["storage"]).removesuffix("content") + "prunebackups"
    if not values.get("dry-run"):
        return finish_task(values, daemon, Api(daemon).request("DELETE", path, given.items()))
    print_result({"noborder": True}, Api(daemon).request("GET", path, given.items()), ("volid", "vmid", "mark"))
    return 0


def scan(type_: str, values: Values, daemon: BlockingClient) -> None:
    arguments, columns = _SCANS[type_]
    rows = Api(daemon).request("GET", f"{NODE}/scan/{type_}", [*pick(values, *arguments).items(), *values["given"]])
    print_result(values | {"noborder": True, "noheader": True}, rows, columns)


for _type, (_names, _) in _SCANS.items():
    _arguments = (argument(name, "Volume group" if name == "vg" else "Server") for name in _names)
    COMMANDS.add(f"scan {_type}", f"List what a new {_type} storage can use.", *_arguments, FORMAT, open=True)(
        partial(scan, _type)
    )


def content_path(storage: str) -> str:
    if not storage or "/" in storage:
        raise InvalidInput(INVALID, fields={"storage": "must be a storage ID, such as local"})
    return f"{NODE}/storage/{storage}/content"


def _volume_path(values: Values) -> str:
    if ":" not in values["volume"] and "storage" not in values:
        raise InvalidInput(INVALID, fields={"volume": "must be a volume ID, such as local:iso/debian.iso"})
    return f"{content_path(values.get('storage') or values['volume'].partition(':')[0])}/{values['volume']}"


def main() -> int:
    return pvecm.main(commands=COMMANDS)


if __name__ == "__main__":
    sys.exit(main())
