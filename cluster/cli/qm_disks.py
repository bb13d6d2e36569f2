"""The commands of `qm` that change disks and import VMs."""

from __future__ import annotations

import os
import re
from pathlib import Path

from cluster.appliances import plan
from cluster.cli.arguments import FORMAT, INVALID, Commands, Values, argument, flag, number, option, pick
from cluster.cli.guest_options import (
    BANDWIDTH,
    DISK_FORMAT,
    SETTINGS,
    VMID,
    guest_task,
)
from cluster.cli.output import Style, present, show
from cluster.cli.terminal import print_error
from cluster.control.blocking import BlockingClient
from cluster.errors import InvalidInput

COMMANDS = Commands("qm", common=(FORMAT,))
SCAN_S = 600.0
_DRY_RUN = flag("dryrun", "Show the result without changing anything")
_IMPORT_OPTIONS = (
    DISK_FORMAT,
    _DRY_RUN,
    option("hardware", "original (default), compatible (SATA and E1000) or virtio", plan.HARDWARE),
    option("bridge", "Import the network devices, and connect them to this bridge"),
    flag("unique", "Generate new MAC addresses and IDs"),
)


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


@COMMANDS.add(
    "disk move",
    "Move a disk to another storage or VM.",
    VMID,
    argument("disk", "Disk to move, such as scsi0"),
    argument("storage", "Target storage", optional=True),
    option("storage", "Target storage"),
    DISK_FORMAT,
    flag("delete", "Delete the source volume after copying it"),
    BANDWIDTH,
    number("target-vmid", "Reassign the disk to this VM", minimum=100),
    option("target-disk", "The disk's key in that VM"),
    option("digest", "Refuse if the configuration has another digest"),
)
def move(values: Values, daemon: BlockingClient) -> int:
    if ("storage" in values) == ("target-vmid" in values):
        raise InvalidInput(INVALID, fields={"storage": "either a storage or a target-vmid is needed"})
    fields = pick(values, "disk", "storage", "format", "delete", "digest") | {"limit_kib_s": values.get("bwlimit")}
    other = {"other": values.get("target-vmid"), "other_disk": values.get("target-disk", "")}
    return guest_task(values, daemon, "guest.move-disk", **fields, **other)


@COMMANDS.add(
    "disk unlink",
    "Detach disks. The volume of an unused disk is deleted.",
    VMID,
    option("idlist", "Comma-separated list of disks"),
    flag("force", "Also delete the volumes of attached disks"),
)
def unlink(values: Values, daemon: BlockingClient) -> None:
    if not (keys := re.findall(r"[^,;\s]+", values.get("idlist", ""))):
        raise InvalidInput(INVALID, fields={"idlist": "is required"})
    result = daemon.call({"method": "guest.change", "delete": keys, **pick(values, "vmid", "force")}, SCAN_S)
    present(
        result,
        values,
        (f"Pending until the next start: {key}" for key in result["pending"]),
        result.get("warnings", ()),
    )


@COMMANDS.add(
    "disk rescan",
    "Update disk sizes, and add unreferenced volumes as unused disks.",
    number("vmid", "Only this VM", minimum=100),
    _DRY_RUN,
)
def rescan(values: Values, daemon: BlockingClient) -> None:
    lines = daemon.call({"method": "guest.rescan", **pick(values, "vmid", "dryrun")}, SCAN_S)
    present(lines, values, ["rescan volumes...", *lines])


@COMMANDS.add(
    "importovf",
    "Create a VM from an OVA, OVF or VMX file.",
    VMID,
    argument("manifest", "Path or volume ID of the file"),
    argument("storage", "Target storage"),
    *_IMPORT_OPTIONS,
    settings=SETTINGS,
)
def import_appliance(values: Values, daemon: BlockingClient) -> int:
    metadata, storage = _metadata(values["manifest"], daemon), values["storage"]
    settings = plan.import_settings(
        metadata,
        values.get("hardware", plan.ORIGINAL),
        storages={"": storage},
        formats={storage: values.get("format", "")},
        networks=dict.fromkeys(metadata["net"], f"bridge={values['bridge']}") if "bridge" in values else {},
        unique=bool(values.get("unique")),
    ) | dict(values["given"])
    skipped = [f"{key} is not imported without --bridge." for key in metadata["net"] if key not in settings]
    for warning in (*plan.differences(metadata), *plan.replaced_disks(metadata, settings), *skipped):
        print_error(f"WARN: {warning}")
    if values.get("dryrun"):
        show(settings, Style(values.get("output-format", "json-pretty")))
        return 0
    return guest_task(values, daemon, "guest.create", values=settings)


def _metadata(source: str, daemon: BlockingClient) -> plan.Metadata:
    from cluster.storage.appliances import import_metadata  # too slow for every start of qm

    if volume := re.fullmatch(r"([\w.-]+):(import/.+)", source):
        request = {"method": "volume.import-metadata", "user": "root@pam", "storage": volume[1], "volume": volume[2]}
        return dict(daemon.call(request, SCAN_S))
    try:
        (path := Path(os.path.abspath(source))).stat()
        return import_metadata(path, str(path.parent).rstrip("/"))
    except OSError as error:
        raise InvalidInput("The file cannot be opened.", fields={"manifest": str(error.strerror)}) from None


for _alias, _name in {
    "disk import": "importdisk",
    "disk resize": "resize",
    "move-disk": "disk move",
    "move_disk": "disk move",
    "unlink": "disk unlink",
    "rescan": "disk rescan",
}.items():
    COMMANDS.alias(_alias, _name)
