"""The form for a VM's boot order."""

from __future__ import annotations

from django.utils.translation import gettext
from django.utils.translation import gettext_noop as _

from cluster.guests import boot_order
from cluster.guests.keys import Kind
from datacenter.guest_forms.form import Form, Summary
from datacenter.guest_forms.inputs import Codec, Config, Input
from datacenter.guest_forms.vm_devices import NIC
from datacenter.guest_forms.vm_drives import CD_DRIVE, DISK
from datacenter.guest_forms.vm_passthrough import PCI, USB
from datacenter.sheets.fields import Choices

_BOOTABLE = (DISK, CD_DRIVE, NIC, PCI, USB)


def choices(config: Config) -> Choices:
    return tuple(
        (key, f"{form.title(key)}: {form.summary(Kind.MACHINE, key, config).headline}")
        for form in _BOOTABLE
        for key in form.keys_in(Kind.MACHINE, config)
    )


def _summary(_key: str, config: Config) -> Summary:
    def title(key: str) -> str:
        return next((form.title(key) for form in _BOOTABLE if form.edits(key, config[key])), key)

    order = " → ".join(map(title, boot_order.devices(config)))
    return Summary(order or gettext("No boot device"), is_default=not order)


BOOT_ORDER = Form(
    "boot",
    _("Boot order"),
    (
        Input(
            "boot.order",
            _("Boot devices"),
            kind="order",
            lookup="boot",
            codec=Codec(lambda text, config: ",".join(boot_order.devices(config)), lambda keys: keys.replace(",", ";")),
            hint=_("Drag a device or use its arrows to change the order."),
            permanent=True,
            detail="",
        ),
    ),
    headline=_summary,
    implies=lambda before, changed: {"legacy": ""},  # the older notation of the same setting
)
