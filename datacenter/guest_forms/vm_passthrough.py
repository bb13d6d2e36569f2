"""The forms for the devices and directories that a VM gets from its host."""

from __future__ import annotations

from django.utils.translation import gettext
from django.utils.translation import gettext_noop as _

from cluster.errors import InvalidInput
from cluster.guests.properties import parse_properties
from datacenter.guest_forms.form import Addition, Form, Summary
from datacenter.guest_forms.inputs import Config, Input
from datacenter.sheets.fields import Values


def _source(kind: str) -> tuple[Input, Input]:
    return (
        Input(
            ".host",
            _("Host device"),
            lookup=kind,
            placeholder=_("None"),
            hint=_("Only root@pam can do this."),
            inline=False,
            detail="",
        ),
        Input(
            ".mapping",
            _("Resource mapping"),
            kind="choice",
            lookup=f"mapping/{kind}",
            placeholder=_("None"),
            hint=_("Instead of a host device. With a mapping, the VM can also start on other nodes."),
            inline=False,
            detail="",
        ),
    )


def _summary(key: str, config: Config) -> Summary:
    options = parse_properties(config[key], "host")
    if "mapping" in options:
        return Summary(options["mapping"], (gettext("Resource mapping"),))
    return Summary(options.get("host", ""))


def _one_source(_before: dict[str, str], changed: dict[str, str]) -> dict[str, str]:
    """A newly chosen source replaces the other one."""
    pairs = (("host", "mapping"), ("mapping", "host"))
    return {other: "" for name, other in pairs if changed.get(name) and other not in changed}


def _check_chosen(values: Values) -> str:
    if bool(values.get("host")) == bool(values.get("mapping")):
        raise InvalidInput("no device", fields={"host": gettext("Select either a host device or a resource mapping.")})
    return ""


PCI = Form(
    "hostpci",
    _("PCI device"),
    (
        *_source("pci"),
        Input(".pcie", "PCI Express", hint=_("Needs the machine type q35.")),
        Input(".x-vga", _("Primary GPU")),
        Input(".mdev", _("Mediated device type"), placeholder=_("None"), advanced=True),
        Input(
            ".driver", _("Host driver"), labels=(("vfio", "VFIO"), ("keep", _("Keep current driver"))), advanced=True
        ),
        Input(".vendor-id", _("Vendor ID"), placeholder=_("Default"), advanced=True),
        Input(".device-id", _("Device ID"), placeholder=_("Default"), advanced=True),
        Input(".sub-vendor-id", _("Subsystem vendor ID"), placeholder=_("Default"), advanced=True),
        Input(".sub-device-id", _("Subsystem device ID"), placeholder=_("Default"), advanced=True),
        Input(".romfile", _("ROM file"), placeholder=_("Default"), advanced=True),
        Input(".rombar", _("Expose ROM"), advanced=True),
    ),
    "cpu",
    ("hostpci",),
    headline=_summary,
    implies=_one_source,
)
USB = Form("usb", _("USB device"), _source("usb"), "keyboard", ("usb",), headline=_summary, implies=_one_source)
VIRTIOFS = Form(
    "virtiofs",
    "Virtiofs",
    (
        Input(
            ".dirid",
            _("Resource mapping"),
            kind="choice",
            lookup="mapping/dir",
            required=True,
            hint=_("Its name is the mount tag in the guest."),
        ),
        Input(".cache", _("Cache")),
        Input(".expose-xattr", _("Extended attributes")),
    ),
    "folder",
    ("virtiofs",),
)
FORMS = (PCI, USB, VIRTIOFS)
ADDITIONS = (
    Addition(PCI, _check_chosen, intro=_("While the VM runs, the host loses every device in the same IOMMU group.")),
    Addition(USB, _check_chosen),
    Addition(VIRTIOFS, intro=_("Shares a directory that is defined under Datacenter → Options → Mappings.")),
)
