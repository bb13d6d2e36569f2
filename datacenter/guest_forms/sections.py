"""The configuration sections of a guest's page, by guest type and in menu order."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Iterator, Sequence
from dataclasses import replace
from typing import Any

from django.utils.translation import gettext
from django.utils.translation import gettext_noop as _

from cluster.guests.keys import Kind, series_of
from datacenter.guest_forms import (
    cloud_init,
    config,
    container,
    dialogs,
    rows,
    vm_devices,
    vm_drives,
    vm_options,
    vm_passthrough,
)
from datacenter.guest_forms import volume_actions as volumes
from datacenter.guest_forms.config import Guest
from datacenter.guest_forms.form import Addition, Form
from datacenter.guest_forms.reassign import reassigning
from datacenter.guest_forms.volumes import UNUSED
from datacenter.sheets.actions import Action, ApiCall, Button, Dialog
from datacenter.sheets.privileges import Privileges
from datacenter.sheets.tables import Column, EmptyState, Notes, TableView

_VM_HARDWARE = (
    vm_devices.MEMORY,
    vm_devices.PROCESSORS,
    vm_devices.NUMA_NODE,
    vm_devices.BIOS,
    vm_devices.MACHINE,
    vm_devices.DISPLAY,
    vm_devices.SCSI_CONTROLLER,
    vm_drives.DISK,
    vm_drives.CD_DRIVE,
    vm_drives.CLOUD_INIT_DRIVE,
    vm_devices.NIC,
    vm_drives.EFI_DISK,
    vm_drives.TPM,
    vm_devices.SERIAL_PORT,
    vm_devices.RNG,
    *vm_passthrough.FORMS,
    vm_devices.WATCHDOG,
    UNUSED,
)
_CONTAINER_RESOURCES = (
    container.MEMORY,
    container.CORES,
    container.ROOT_DISK,
    container.MOUNT_POINT,
    container.BIND_MOUNT,
    container.DEVICE,
    UNUSED,
)
FORMS = {
    Kind.MACHINE: (*_VM_HARDWARE, *cloud_init.FORMS, *vm_options.FORMS),
    Kind.CONTAINER: (*_CONTAINER_RESOURCES, container.NIC, *container.DNS, *container.OPTIONS),
}
ADDITIONS: dict[Kind, tuple[Addition, ...]] = {
    Kind.MACHINE: (
        vm_drives.NEW_DISK,
        vm_drives.NEW_CD_DRIVE,
        vm_devices.NEW_NIC,
        vm_drives.NEW_EFI_DISK,
        vm_drives.NEW_TPM,
        vm_devices.NEW_SERIAL_PORT,
        vm_drives.NEW_CLOUD_INIT_DRIVE,
        *vm_passthrough.ADDITIONS,
        vm_devices.NEW_RNG,
        vm_devices.NEW_NUMA_NODE,
    ),
    Kind.CONTAINER: (container.NEW_MOUNT_POINT, container.NEW_BIND_MOUNT, container.NEW_DEVICE),
}


def _section(
    name: str,
    title: str,
    forms: Sequence[Form],
    *row_actions: Action,
    heading: str = _("Option"),
    more_rows: Callable[[Guest], list[rows.Row]] = lambda guest: [],
    load: Callable[[Any], Awaitable[Guest]] = config.load,
    **more: Any,
) -> TableView:
    async def load_rows(request: Any) -> list[rows.Row]:
        guest = await load(request)
        return rows.of_forms(guest, forms) + more_rows(guest)

    columns = (Column("name", heading, "template"), Column("value", _("Value"), "template"))
    actions = (dialogs.REVERT, *_edit_actions(forms), *row_actions)
    return replace(TableView(name, title, columns, load_rows, row_actions=actions, compact=True), **more)


def _edit_actions(forms: Sequence[Form]) -> Iterator[Action]:
    for form in forms:
        if form.inputs:
            yield dialogs.editing(form)
        yield from (dialogs.editing(each, parent=form) for each in form.related)


def _unsupported_rows(guest: Guest, devices: bool) -> list[rows.Row]:
    labels = vm_devices.UNSUPPORTED if guest.kind is Kind.MACHINE else {}
    keys = rows.without_form(guest, FORMS[guest.kind])
    return [rows.unsupported(guest, key, labels) for key in keys if ((series_of(key) or "-")[0] in labels) == devices]


def _removing(*forms: str) -> Action:
    return dialogs.removing("remove", _("Remove"), _("This entry is removed from the guest's configuration."), *forms)


def _options(forms: Sequence[Form]) -> TableView:
    async def notes(request: Any, _privs: Privileges) -> list[str]:
        return list((await config.load(request)).notes)

    return _section(
        "options",
        _("Options"),
        forms,
        _removing("unsupported"),
        more_rows=lambda guest: _unsupported_rows(guest, devices=False),
        notes=Notes(notes, _("The config file has problems:")),
    )


async def _cloud_init_notes(request: Any, _privs: Privileges) -> list[str]:
    guest = await config.load(request)
    if vm_drives.CLOUD_INIT_DRIVE.keys_in(guest.kind, guest.config):
        return []
    return [gettext("These settings take effect only after you add a Cloud-Init drive.")]


async def _regenerate(request: Any, _values: dict[str, Any]) -> None:
    await config.call(request, await config.load(request), "PUT", "cloudinit", {})


_REGENERATE = Action(
    "regenerate",
    _("Regenerate image"),
    ApiCall("PUT", ""),
    dialog=Dialog(
        intro=_("Writes the current settings to the Cloud-Init drive. The guest applies them at its next boot.")
    ),
    run=_regenerate,
    button=Button(visible=lambda found: any(row["form"] == vm_drives.CLOUD_INIT_DRIVE.name for row in found)),
    guard=dialogs.requiring([("VM.Config.Cloudinit",)]),
)
_VM_VOLUMES = ("disk", "efidisk", "tpmstate")

SECTIONS: dict[str, tuple[TableView, ...]] = {
    "qemu": (
        _section(
            "hardware",
            _("Hardware"),
            _VM_HARDWARE,
            dialogs.attaching(vm_drives.NEW_DISK),
            volumes.resizing("disk"),
            volumes.moving("images", *_VM_VOLUMES, fields=(vm_drives.TARGET_FORMAT,)),
            reassigning("disk"),
            volumes.detaching(*_VM_VOLUMES),
            _removing(
                "cd-drive",
                "cloud-init",
                "nic",
                "serial",
                "rng",
                "numa-node",
                "hostpci",
                "usb",
                "virtiofs",
                "unsupported",
            ),
            volumes.DELETE,
            heading=_("Device"),
            more_rows=lambda guest: _unsupported_rows(guest, devices=True),
            actions=tuple(map(dialogs.adding, ADDITIONS[Kind.MACHINE])),
        ),
        _section(
            "cloud-init",
            "Cloud-Init",
            (*cloud_init.FORMS, replace(vm_drives.CLOUD_INIT_DRIVE, icon="")),
            dialogs.removing("remove", _("Remove"), "", "cipassword", subject=_("Password")),
            actions=(
                _REGENERATE,
                replace(dialogs.adding(vm_drives.NEW_CLOUD_INIT_DRIVE, menu=""), label=_("Add Cloud-Init drive")),
            ),
            notes=Notes(_cloud_init_notes),
            load=config.load_with_drive,
        ),
        _options(vm_options.FORMS),
    ),
    "lxc": (
        _section(
            "hardware",
            _("Resources"),
            _CONTAINER_RESOURCES,
            dialogs.attaching(container.NEW_MOUNT_POINT),
            volumes.resizing("rootfs", "mount"),
            volumes.moving("rootdir", "rootfs", "mount", intro=_("The container must be stopped.")),
            reassigning("mount"),
            volumes.detaching("mount"),
            _removing("bind-mount", "device"),
            volumes.DELETE,
            heading=_("Resource"),
            actions=tuple(map(dialogs.adding, ADDITIONS[Kind.CONTAINER])),
        ),
        _section(
            "network",
            _("Network"),
            (container.NIC,),
            _removing("nic"),
            heading=_("Device"),
            actions=(dialogs.adding(container.NEW_NIC, menu=""),),
            empty=EmptyState("network", _("No network devices")),
        ),
        _section("dns", "DNS", container.DNS),
        _options(container.OPTIONS),
    ),
}
