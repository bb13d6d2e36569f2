"""The commands of `qm` that change disks."""

from __future__ import annotations

import os
import re

from cluster.cli.arguments import FORMAT, INVALID, Values, argument, option, pick
from cluster.cli.endpoints import ApiCommands, Invocation
from cluster.cli.guest_commands import add_rescan
from cluster.cli.guest_options import VM, VMID, guest_task
from cluster.cli.local_api import LocalApi
from cluster.cli.output import is_text, present
from cluster.control.blocking import BlockingClient
from cluster.errors import InvalidInput

COMMANDS = ApiCommands("qm", LocalApi, common=(FORMAT,))
DISK_FORMAT = option("format", "Format of the copy: raw, qcow2 or vmdk")


@COMMANDS.add(
    "disk import",
    "Import a disk image into a VM.",
    VMID,
    argument("source", "Path of the disk image"),
    argument("storage", "Target storage"),
    DISK_FORMAT,
    option("target-disk", "Attach the image as this disk, such as scsi1 (default: an unused disk)"),
)
def import_disk(values: Values, daemon: BlockingClient) -> int:
    path, key = os.path.abspath(values["source"]), values.get("target-disk", "unused0")
    if not re.fullmatch(r"(ide|sata|scsi|virtio|efidisk|tpmstate|unused)\d+", key):
        raise InvalidInput(INVALID, fields={"target-disk": "must be a disk, such as scsi1"})
    if key.startswith("unused"):
        return guest_task(values, daemon, "guest.import-disk", path=path, **pick(values, "storage", "format"))
    if "," in path:
        raise InvalidInput(INVALID, fields={"source": "must not contain a comma with --target-disk"})
    api, vm = LocalApi(daemon, values), pick(values, "vmid")
    disk = f"{values['storage']}:0,import-from={path}" + (f",format={values['format']}" if values.get("format") else "")
    status = api.wait(api.request(f"POST {VM}/config", vm | {key: disk}))
    if status == 0 and is_text(values):
        print(f"{key}: successfully imported disk '{api.request(f'GET {VM}/config', vm)[key]}'")
    return status


def unlink(call: Invocation) -> None:
    api = LocalApi(call.daemon, call.values)
    api.request(call.endpoint, call.parameters)
    present(api.changes, call.values)


COMMANDS.derive("disk resize <vmid> <disk> <size>", f"PUT {VM}/resize")
COMMANDS.derive("disk move <vmid> <disk> [<storage>]", f"POST {VM}/move_disk")
COMMANDS.derive("disk unlink <vmid>", f"PUT {VM}/unlink", unlink, text="Detach disks. An unused disk is deleted.")
add_rescan(COMMANDS, "disk rescan", "guest.rescan")
for _alias, _name in {
    "importdisk": "disk import",
    "resize": "disk resize",
    "move-disk": "disk move",
    "move_disk": "disk move",
    "unlink": "disk unlink",
    "rescan": "disk rescan",
}.items():
    COMMANDS.alias(_alias, _name)
