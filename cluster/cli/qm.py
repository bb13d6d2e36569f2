"""`qm`: manage this node's VMs, with the commands of Proxmox VE's tool. `pct` reuses most of them."""

from __future__ import annotations

import math
import os
import re
import shlex
import sys
import time
from collections.abc import Iterable, Iterator
from functools import partial
from itertools import dropwhile
from typing import TYPE_CHECKING

from cluster.cli import main as pvecm
from cluster.cli import qm_agent, qm_disks
from cluster.cli.arguments import (
    FORMAT,
    INVALID,
    Command,
    Commands,
    Values,
    argument,
    flag,
    flags,
    number,
    option,
    pick,
)
from cluster.cli.guest_options import (
    BANDWIDTH,
    DISK_FORMAT,
    NEW_ID,
    POOL,
    PURGE,
    SETTINGS,
    SKIP_LOCK,
    SNAPSHOT,
    TARGET,
    TIMEOUT,
    TRANSPORT,
    VMID,
    guest_task,
)
from cluster.cli.output import present
from cluster.cli.serial_terminal import attach
from cluster.cli.terminal import print_error
from cluster.control.blocking import BlockingClient
from cluster.errors import InvalidInput, NotFound, TaskFailed
from cluster.formats.text import read_text
from cluster.guests import schema
from cluster.guests.keys import Kind
from cluster.guests.pending import pending_rows

if TYPE_CHECKING:
    from cluster.control.guest_requests import ConfigChanged, GuestStatus, Snapshot, StoredConfig

COMMANDS = Commands("qm", common=(FORMAT,))
MIB, GIB = 1 << 20, 1 << 30
KEY_FILE_BYTES_MAX = 64 << 10
COPY_S = 6 * 3600.0  # a change may import a disk

for _module in (qm_agent, qm_disks):
    COMMANDS.update(_module.COMMANDS)


# --- status and configuration -----------------------------------------------------------------------------------------


@COMMANDS.add("list", "List this node's VMs.")
def list_(values: Values, daemon: BlockingClient) -> None:
    guests = local_guests(daemon, "qemu")
    present(guests, values, _table(guests))


def local_guests(daemon: BlockingClient, type_: str) -> list[GuestStatus]:
    node = daemon.call({"method": "status"})["cluster"]["local_node"]
    guests: list[GuestStatus] = daemon.call({"method": "guests"})
    return [guest for guest in guests if (guest["type"], guest["node"]) == (type_, node)]


def _status_of(values: Values, daemon: BlockingClient) -> GuestStatus:
    guests: list[GuestStatus] = daemon.call({"method": "guests"})
    guest = next((each for each in guests if each["vmid"] == values["vmid"]), None)
    if guest is None:
        raise NotFound(f"Guest {values['vmid']} does not exist.")
    return guest


def _table(guests: list[GuestStatus]) -> Iterator[str]:
    yield f"{'VMID':>10} {'NAME':<20} {'STATUS':<10} {'MEM(MB)':<10} {'BOOTDISK(GB)':>12}"
    for guest in guests:
        memory, disk = guest.get("maxmem", 0) // MIB, guest.get("maxdisk", 0) / GIB
        yield f"{guest['vmid']:>10} {guest['name']:<20} {guest['status']:<10} {memory:<10} {disk:>12.2f}"


@COMMANDS.add("status", "Show the status of a VM.", VMID, flag("verbose", "Also show resource usage and limits"))
def status(values: Values, daemon: BlockingClient) -> None:
    guest = _status_of(values, daemon)
    fields = sorted(guest.items()) if values.get("verbose") else [("status", guest["status"])]
    present(guest, values, (f"{key}: {value}" for key, value in fields))


@COMMANDS.add(
    "config",
    "Show the configuration of a VM, including pending changes.",
    VMID,
    flag("current", "Show the current values instead of the pending ones"),
    option("snapshot", "Show the configuration of this snapshot"),
)
def config(values: Values, daemon: BlockingClient) -> None:
    stored: StoredConfig = daemon.call({"method": "guest.config", **pick(values, "vmid", "snapshot")})
    settings, pending = stored["values"], stored["pending"]
    if not values.get("current"):
        for key in pending.pop("delete", "").split(","):
            settings.pop(key, None)
        settings |= pending
    present(settings, values, (f"{key}: {settings[key]}" for key in sorted(settings)))
    _warn([*stored["notes"], *schema.warnings(Kind(stored["type"]), settings)])


@COMMANDS.add("pending", "Show the current and the pending settings of a VM.", VMID)
def show_pending(values: Values, daemon: BlockingClient) -> None:
    stored: StoredConfig = daemon.call({"method": "guest.config", "vmid": values["vmid"]})
    _print_pending(values, pending_rows(stored["values"], stored["pending"]))


def _print_pending(values: Values, rows: list[dict[str, str | int]]) -> None:
    lines = (
        f"{mark} {row['key']}: {row[name]}"
        for row in rows
        for name, mark in (("value", "del" if row.get("delete") else "cur"), ("pending", "new"))
        if name in row
    )
    present(rows, values, lines)


@COMMANDS.add("cloudinit pending", "Show the settings that the cloud-init drive has and will get.", VMID)
def cloud_init_pending(values: Values, daemon: BlockingClient) -> None:
    _print_pending(values, daemon.call({"method": "guest.cloud-init", "vmid": values["vmid"]}))


@COMMANDS.add(
    "cloudinit dump",
    "Print a cloud-init file.",
    VMID,
    argument("type", "user, network or meta", choices=("user", "network", "meta")),
)
def cloud_init_dump(values: Values, daemon: BlockingClient) -> None:
    text = daemon.call({"method": "guest.cloud-init-document", "vmid": values["vmid"], "part": values["type"]})
    present(text, values, text.splitlines())


@COMMANDS.add("cloudinit update", "Regenerate the cloud-init drive.", VMID)
def cloud_init_update(values: Values, daemon: BlockingClient) -> None:
    daemon.call({"method": "guest.renew-cloud-init", "vmid": values["vmid"]}, timeout_s=60)


@COMMANDS.add(
    "showcmd",
    "Show the QEMU command line, without host devices and bridge ports.",
    VMID,
    flag("pretty", "Print each option on its own line"),
    option("snapshot", "Use the configuration of this snapshot"),
)
def show_command(values: Values, daemon: BlockingClient) -> None:
    line = daemon.call({"method": "guest.showcmd", **pick(values, "vmid", "snapshot")}, timeout_s=60)
    words = list(dropwhile(lambda word: not word.startswith("/"), shlex.split(line)))  # without the environment
    text = " ".join(
        ("\\\n  " if values.get("pretty") and word.startswith("-") else "") + shlex.quote(word) for word in words
    )
    present(words, values, text.splitlines())


def _warn(warnings: Iterable[str]) -> None:
    for warning in warnings:
        print_error(f"WARN: {warning}")


@COMMANDS.add(
    "create",
    "Create a VM, for example with --name web --memory 2048 --scsi0 local:32.",
    VMID,
    flag("start", "Start the VM after creating it"),
    POOL,
    settings=SETTINGS,
)
def create(values: Values, daemon: BlockingClient) -> int:
    fields = pick(values, "pool") | flags(values, "start")
    return guest_task(values, daemon, "guest.create", values=_given_settings(values), **fields)


@COMMANDS.add(
    "set",
    "Change the configuration of a VM.",
    VMID,
    option("delete", "Comma-separated list of settings to delete"),
    option("revert", "Comma-separated list of settings whose pending changes to revert"),
    settings=SETTINGS,
)
def change(values: Values, daemon: BlockingClient) -> None:
    delete, revert = (re.findall(r"[^,;\s]+", values.get(name, "")) for name in ("delete", "revert"))
    changes = {"set": _given_settings(values), "delete": delete, "revert": revert}
    if not any(changes.values()):
        raise InvalidInput("No changes specified.", fields={"key": "specify a setting, such as --memory 2048"})
    result: ConfigChanged = daemon.call({"method": "guest.change", "vmid": values["vmid"], **changes}, COPY_S)
    _warn(result.get("warnings", ()))
    if result["pending"]:
        print(f"Pending until the next start: {', '.join(result['pending'])}")


def _given_settings(values: Values) -> dict[str, str]:
    """`--sshkeys` names a file. The keys themselves, plain or URL-encoded, are accepted too."""
    given = dict(values["given"])
    keys = given.get("sshkeys", "")
    if keys and (os.path.exists(keys) or not re.search(r"\s|%20", keys)):
        given["sshkeys"] = read_key_file("sshkeys", keys)
    return given


def read_key_file(parameter: str, path: str) -> str:
    try:
        with open(os.path.expanduser(path), "rb") as file:
            data = file.read(KEY_FILE_BYTES_MAX + 1)
    except OSError as error:
        raise InvalidInput("The file cannot be opened.", fields={parameter: str(error.strerror)}) from None
    if len(data) > KEY_FILE_BYTES_MAX:
        raise InvalidInput("The file is too large.", fields={parameter: f"at most {KEY_FILE_BYTES_MAX >> 10} KiB"})
    return read_text(data, "cp1252").text


@COMMANDS.add("unlock", "Remove a stale lock from a VM.", VMID)
def unlock(values: Values, daemon: BlockingClient) -> None:
    daemon.call({"method": "guest.unlock", "vmid": values["vmid"]})


@COMMANDS.add(
    "destroy",
    "Delete a VM. It stays in the trash for seven days.",
    VMID,
    flag("for-good", "Delete the VM and its disks permanently"),
    PURGE,
)
def destroy(values: Values, daemon: BlockingClient) -> int:
    return guest_task(values, daemon, "guest.destroy", **flags(values, "for-good", "force", "purge"))


@COMMANDS.add("undelete", "Restore a VM from the trash.", VMID)
def undelete(values: Values, daemon: BlockingClient) -> None:
    daemon.call({"method": "guest.restore", "vmid": values["vmid"]})


# --- power and console ------------------------------------------------------------------------------------------------


@COMMANDS.add("start", "Start a VM.", VMID)
def start(values: Values, daemon: BlockingClient) -> int:
    return guest_task(values, daemon, "guest.start")


def _end(how: str, values: Values, daemon: BlockingClient) -> int:
    fields = {"force": bool(values.get("forceStop")), "skip_lock": bool(values.get("skiplock"))}
    return guest_task(values, daemon, "guest.end", how=how, timeout_s=values.get("timeout"), **fields)


_FORCE_STOP = flag("forceStop", "Stop the VM if it does not shut down in time")
for _how, _text, _options in (
    ("shutdown", "Shut down a VM gracefully.", (TIMEOUT, _FORCE_STOP, SKIP_LOCK)),
    ("stop", "Stop a VM immediately, without a shutdown.", (SKIP_LOCK,)),
    ("reboot", "Shut down and restart a VM, applying pending changes.", (TIMEOUT,)),
    ("reset", "Reset a VM, without a shutdown.", ()),
):
    COMMANDS.add(_how, _text, VMID, *_options)(partial(_end, _how))


@COMMANDS.add(
    "suspend",
    "Suspend a VM.",
    VMID,
    flag("todisk", "Hibernate: save the RAM to a storage and stop the VM"),
    option("statestorage", "Storage for the saved RAM"),
)
def suspend(values: Values, daemon: BlockingClient) -> int:
    storage = values.get("statestorage", "")
    return guest_task(values, daemon, "guest.suspend", to_disk=bool(values.get("todisk")), storage=storage)


@COMMANDS.add("wait", "Wait until a VM has stopped.", VMID, number("timeout", "Seconds to wait (default: no limit)", 1))
def wait(values: Values, daemon: BlockingClient) -> None:
    end_s = time.monotonic() + values.get("timeout", math.inf)
    while _status_of(values, daemon)["status"] != "stopped":
        if time.monotonic() > end_s:
            raise TaskFailed("wait failed - got timeout")
        time.sleep(0.5)


@COMMANDS.add("sendkey", "Send a key press to a VM.", VMID, argument("key", "QEMU key names, such as ctrl-alt-delete"))
def send_key(values: Values, daemon: BlockingClient) -> None:
    daemon.call({"method": "guest.key", **pick(values, "vmid", "key")})


@COMMANDS.add("resume", "Resume a suspended VM.", VMID)
def resume(values: Values, daemon: BlockingClient) -> int:
    return guest_task(values, daemon, "guest.resume")


@COMMANDS.add(
    "terminal",
    "Connect to a VM's serial port. Press Ctrl+O to exit.",
    VMID,
    option("iface", "Serial port: serial0 to serial3"),
)
def terminal(values: Values, daemon: BlockingClient) -> None:
    request = {"method": "console.open", "vmid": values["vmid"], "text": True, "serial": values.get("iface", "")}
    with daemon.line(request) as serial:
        print(f"Connected to the serial port of VM {values['vmid']}. Press Ctrl+O to exit.", flush=True)
        attach(serial)


# --- clones and migration ---------------------------------------------------------------------------------------------


@COMMANDS.add(
    "clone",
    "Clone a VM or template.",
    VMID,
    NEW_ID,
    option("name", "Name of the clone"),
    option("description", "Description of the clone"),
    flag("full", "Copy a template's disks instead of creating a linked clone"),
    option("storage", "Target storage for a full clone"),
    DISK_FORMAT,
    option("snapname", "Clone from this snapshot"),
    option("target", "Target node; another node requires shared storage"),
    POOL,
    BANDWIDTH,
)
def clone(values: Values, daemon: BlockingClient) -> int:
    fields = pick(values, "newid", "name", "description", "storage", "format", "full", "target", "pool")
    fields["limit_kib_s"] = values.get("bwlimit")
    return guest_task(values, daemon, "guest.clone", snapshot=values.get("snapname", ""), **fields)


@COMMANDS.add("template", "Convert a VM to a template.", VMID)
def template(values: Values, daemon: BlockingClient) -> int:
    return guest_task(values, daemon, "guest.template")


def transport(values: Values) -> dict[str, str]:
    if (type_ := values.get("migration_type", "").lower()) not in ("", "secure", "insecure"):
        raise InvalidInput(INVALID, fields={"migration_type": "must be secure or insecure"})
    return {"network": values.get("migration_network", ""), "type": type_}


@COMMANDS.add(
    "migrate",
    "Migrate a VM to another node.",
    VMID,
    TARGET,
    flag("online", "Live-migrate a running VM"),
    option("targetstorage", "Target storage for local disks, or SOURCE:TARGET pairs such as local:fast"),
    BANDWIDTH,
    *TRANSPORT,
    flag("with-local-disks", "Ignored: local disks are always migrated"),
)
def migrate(values: Values, daemon: BlockingClient) -> int:
    fields = {"storages": values.get("targetstorage", ""), "limit_kib_s": values.get("bwlimit"), **transport(values)}
    return guest_task(values, daemon, "guest.migrate", target=values["target"], **flags(values, "online"), **fields)


# --- snapshots --------------------------------------------------------------------------------------------------------


@COMMANDS.add(
    "snapshot",
    "Create a snapshot of a VM.",
    VMID,
    SNAPSHOT,
    option("description", "Description of the snapshot"),
    flag("vmstate", "Include the RAM"),
)
def snapshot(values: Values, daemon: BlockingClient) -> int:
    fields = {"description": values.get("description", ""), "memory": bool(values.get("vmstate"))}
    return guest_task(values, daemon, "guest.snapshot", name=values["snapname"], **fields)


@COMMANDS.add("listsnapshot", "List the snapshots of a VM.", VMID)
def list_snapshots(values: Values, daemon: BlockingClient) -> None:
    snapshots: list[Snapshot] = daemon.call({"method": "guest.snapshots", "vmid": values["vmid"]})
    present(snapshots, values, (f"{each['name']} {each['description']}" for each in snapshots))


@COMMANDS.add("rollback", "Roll back a VM to a snapshot.", VMID, SNAPSHOT, flag("start", "Start the VM afterwards"))
def rollback(values: Values, daemon: BlockingClient) -> int:
    return guest_task(values, daemon, "guest.rollback", name=values["snapname"], **flags(values, "start"))


@COMMANDS.add(
    "delsnapshot", "Delete a snapshot.", VMID, SNAPSHOT, flag("force", "Continue if a disk lacks the snapshot")
)
def delete_snapshot(values: Values, daemon: BlockingClient) -> int:
    return guest_task(values, daemon, "guest.delete-snapshot", name=values["snapname"], **flags(values, "force"))


def restricted(commands: Commands, type_: str, hint: str) -> dict[str, Command]:
    """The same commands, but they refuse a guest of another type with this hint."""

    def run(command: Command, values: Values, daemon: BlockingClient) -> int | None:
        if "vmid" in values and daemon.call({"method": "guest.kind", "vmid": values["vmid"]}) not in (type_, None):
            raise NotFound(f"Guest {values['vmid']} is {hint}.")
        return command.run(values, daemon)

    return {name: command._replace(run=partial(run, command)) for name, command in commands.items()}


def main() -> int:
    return pvecm.main(commands=restricted(COMMANDS, "qemu", "a container: use pct"))


if __name__ == "__main__":
    sys.exit(main())
