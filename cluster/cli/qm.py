"""`qm`: manage this node's VMs, with the commands of Proxmox VE's tool. `pct` reuses most of them."""

from __future__ import annotations

import os
import re
import sys
from collections.abc import Iterable, Iterator
from functools import partial
from typing import TYPE_CHECKING

from cluster.cli import main as pvecm
from cluster.cli.arguments import (
    FORMAT,
    INVALID,
    Command,
    Commands,
    Parameter,
    Values,
    argument,
    flag,
    flags,
    number,
    option,
    pick,
)
from cluster.cli.output import present
from cluster.cli.serial_terminal import attach
from cluster.cli.task import run_task
from cluster.cli.terminal import print_error
from cluster.control.blocking import BlockingClient
from cluster.errors import InvalidInput, NotFound
from cluster.formats.text import read_text
from cluster.guests import schema
from cluster.guests.keys import Kind

if TYPE_CHECKING:
    from cluster.control.guest_requests import ConfigChanged, GuestStatus, Snapshot, StoredConfig

COMMANDS = Commands("qm", common=(FORMAT,))
MIB, GIB = 1 << 20, 1 << 30
KEY_FILE_BYTES_MAX = 64 << 10

VMID = argument("vmid", "ID of the VM", "integer", minimum=100)
NEW_ID = argument("newid", "ID of the clone", "integer", minimum=100)
SNAPSHOT = argument("snapname", "Snapshot name")
TARGET = argument("target", "Target node")
TIMEOUT = number("timeout", "Seconds to wait for the shutdown", minimum=1)
SKIP_LOCK = flag("skiplock", "Ignore the VM's lock")
PURGE = flag("purge", "Also remove the guest from backup jobs")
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
    return run_task(values, daemon, {"method": method, "vmid": values["vmid"], **fields})


# --- status and configuration -----------------------------------------------------------------------------------------


@COMMANDS.add("list", "List this node's VMs.")
def list_(values: Values, daemon: BlockingClient) -> None:
    guests = local_guests(daemon, "qemu")
    present(guests, values, _table(guests))


def local_guests(daemon: BlockingClient, type_: str) -> list[GuestStatus]:
    node = daemon.call({"method": "status"})["cluster"]["local_node"]
    guests: list[GuestStatus] = daemon.call({"method": "guests"})
    return [guest for guest in guests if (guest["type"], guest["node"]) == (type_, node)]


def _table(guests: list[GuestStatus]) -> Iterator[str]:
    yield f"{'VMID':>10} {'NAME':<20} {'STATUS':<10} {'MEM(MB)':<10} {'BOOTDISK(GB)':>12}"
    for guest in guests:
        memory, disk = guest.get("maxmem", 0) // MIB, guest.get("maxdisk", 0) / GIB
        yield f"{guest['vmid']:>10} {guest['name']:<20} {guest['status']:<10} {memory:<10} {disk:>12.2f}"


@COMMANDS.add("status", "Show the status of a VM.", VMID, flag("verbose", "Also show resource usage and limits"))
def status(values: Values, daemon: BlockingClient) -> None:
    guests: list[GuestStatus] = daemon.call({"method": "guests"})
    guest = next((each for each in guests if each["vmid"] == values["vmid"]), None)
    if guest is None:
        raise NotFound(f"Guest {values['vmid']} does not exist.")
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


def _warn(warnings: Iterable[str]) -> None:
    for warning in warnings:
        print_error(f"WARN: {warning}")


@COMMANDS.add(
    "create",
    "Create a VM, for example with --name web --memory 2048 --scsi0 local:32.",
    VMID,
    flag("start", "Start the VM after creating it"),
    settings=SETTINGS,
)
def create(values: Values, daemon: BlockingClient) -> int:
    return guest_task(values, daemon, "guest.create", values=_given_settings(values), **flags(values, "start"))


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
    result: ConfigChanged = daemon.call({"method": "guest.change", "vmid": values["vmid"], **changes})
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


# --- clones, migration and disks --------------------------------------------------------------------------------------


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
    BANDWIDTH,
)
def clone(values: Values, daemon: BlockingClient) -> int:
    fields = pick(values, "newid", "name", "description", "storage", "format", "full", "target")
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


@COMMANDS.add(
    "resize",
    "Increase the size of a disk.",
    VMID,
    argument("disk", "Disk to resize, such as scsi0"),
    argument("size", "New size, such as 64G, or an increment, such as +8G"),
)
def resize(values: Values, daemon: BlockingClient) -> int:
    return guest_task(values, daemon, "guest.resize", **pick(values, "disk", "size"))


@COMMANDS.add(
    "importdisk",
    "Import a disk image as an unused disk of a VM.",
    VMID,
    argument("source", "Path of the disk image"),
    argument("storage", "Target storage"),
    DISK_FORMAT,
)
def import_disk(values: Values, daemon: BlockingClient) -> int:
    path = os.path.abspath(values["source"])
    return guest_task(values, daemon, "guest.import-disk", path=path, **pick(values, "storage", "format"))


COMMANDS["disk import"] = COMMANDS["importdisk"]._replace(name="disk import")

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
