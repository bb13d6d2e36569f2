"""`qm import` and `qm importovf`: create a VM from an OVA, OVF or VMX file."""

from __future__ import annotations

import os
import re
from typing import TYPE_CHECKING

from cluster.cli.arguments import FORMAT, INVALID, Commands, Parameter, Values, argument, flag, option
from cluster.cli.guest_options import DRY_SCAN, SCAN_S, VMID, guest_task, read_ssh_keys, vm_settings
from cluster.cli.output import Style, show
from cluster.cli.qm_disks import DISK_FORMAT
from cluster.cli.terminal import print_error, read_password
from cluster.control.blocking import BlockingClient
from cluster.errors import InvalidInput

if TYPE_CHECKING:
    from cluster.appliances.plan import Metadata

COMMANDS = Commands("qm", common=(FORMAT,))
_OPTIONS = (
    DISK_FORMAT,
    DRY_SCAN,
    option(
        "hardware", "original (default), compatible (SATA and E1000) or virtio", ("original", "compatible", "virtio")
    ),
    option("bridge", "Import the network devices, and connect them to this bridge"),
    flag("unique", "Generate new MAC addresses and IDs"),
    *vm_settings().values(),
)


@COMMANDS.add(
    "import",
    "Create a VM from an appliance, with its network devices on vmbr0 by default.",
    VMID,
    argument("source", "Volume ID or path of the file"),
    option("storage", "Target storage (required)"),
    Parameter("delete", "list", "Settings to leave out"),
    flag("live-import", "Start the VM as soon as its disks are copied"),
    *_OPTIONS,
)
def import_volume(values: Values, daemon: BlockingClient) -> int | None:
    if "storage" not in values:
        raise InvalidInput(INVALID, fields={"storage": "is required"})
    return import_appliance({"manifest": values["source"], "bridge": "vmbr0", "given": []} | values, daemon)


@COMMANDS.add(
    "importovf",
    "Create a VM from an OVA, OVF or VMX file.",
    VMID,
    argument("manifest", "Path or volume ID of the file"),
    argument("storage", "Target storage"),
    *_OPTIONS,
    open=True,
)
def import_appliance(values: Values, daemon: BlockingClient) -> int:
    from cluster.appliances import plan  # too slow for every start of qm

    metadata, storage = _metadata(values["manifest"], daemon), values["storage"]
    settings = plan.import_settings(
        metadata,
        values.get("hardware", plan.ORIGINAL),
        storages={"": storage},
        formats={storage: values.get("format", "")},
        networks=dict.fromkeys(metadata["net"], f"bridge={values['bridge']}") if "bridge" in values else {},
        unique=bool(values.get("unique")),
    ) | _given_settings(values)
    skipped = [f"{key} is not imported without --bridge." for key in metadata["net"] if key not in settings]
    for warning in (*plan.differences(metadata), *plan.replaced_disks(metadata, settings), *skipped):
        print_error(f"WARN: {warning}")
    for key in re.findall(r"[^,;\s]+", ",".join(values.get("delete", ()))):
        settings.pop(key, None)
    if values.get("dryrun"):
        show(settings, Style(values.get("output-format", "json-pretty")))
        return 0
    return guest_task(values, daemon, "guest.create", values=settings, start=bool(values.get("live-import")))


def _metadata(source: str, daemon: BlockingClient) -> Metadata:
    from pathlib import Path

    from cluster.storage.appliances import import_metadata

    if volume := re.fullmatch(r"([\w.-]+):(import/.+)", source):
        request = {"method": "volume.import-metadata", "user": "root@pam", "storage": volume[1], "volume": volume[2]}
        return dict(daemon.call(request, SCAN_S))
    try:
        (path := Path(os.path.abspath(source))).stat()
        return import_metadata(path, str(path.parent).rstrip("/"))
    except OSError as error:
        raise InvalidInput("The file cannot be opened.", fields={"manifest": str(error.strerror)}) from None


def _given_settings(values: Values) -> dict[str, str]:
    given = dict(values["given"]) | {name: value for name, value in values.items() if name in vm_settings()}
    read_ssh_keys(given)
    if given.get("cipassword") is True:
        given["cipassword"] = read_password()
    return {name: str(int(value) if isinstance(value, bool) else value) for name, value in given.items()}
