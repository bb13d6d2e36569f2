"""The forms of a VM's Options section."""

from __future__ import annotations

import base64
import binascii

from django.utils.translation import gettext_noop as _

from cluster.guests.properties import is_true, parse_properties
from datacenter.guest_forms import common
from datacenter.guest_forms.boot import BOOT_ORDER
from datacenter.guest_forms.common import single
from datacenter.guest_forms.form import Form, Options, no_headline
from datacenter.guest_forms.inputs import Codec, Config, Input
from datacenter.guest_forms.labels import VM_OS_TYPES

_HOTPLUG = {"network": _("Network"), "disk": _("Disk"), "usb": "USB"}
_SMBIOS_TEXTS = {
    "manufacturer": _("Manufacturer"),
    "product": _("Product"),
    "version": _("Version"),
    "serial": _("Serial number"),
    "sku": "SKU",
    "family": _("Family"),
}


def _hotplug_features(text: str, _config: Config) -> str:
    return {"0": "", "1": ",".join(_HOTPLUG)}.get(text, text)


def _decoded(text: str, config: Config) -> str:
    if not is_true(parse_properties(config.get("smbios1", "")).get("base64")):
        return text
    try:
        return base64.b64decode(text).decode(errors="replace")
    except (binascii.Error, ValueError):
        return text


def _encoded(text: str) -> str:
    return base64.b64encode(text.encode()).decode()


def _encode_other_texts(before: Options, changed: Options) -> Options:
    """Edited texts are Base64-encoded so that they may contain commas, and one flag covers all texts."""
    if is_true(before.get("base64")) or not any(changed.get(name) for name in _SMBIOS_TEXTS):
        return {}
    others = {name: _encoded(before[name]) for name in _SMBIOS_TEXTS if name in before and name not in changed}
    return others | {"base64": "1"}


_FREEZE = _("Freeze file systems for backups")
FORMS = (
    single("name", _("Name"), placeholder=_("None")),
    common.TAGS,
    common.NOTES,
    common.START_AT_BOOT,
    common.STARTUP,
    single("ostype", _("OS type"), labels=tuple(VM_OS_TYPES.items())),
    BOOT_ORDER,
    Form(
        "agent",
        _("QEMU guest agent"),
        (
            Input(
                "agent.enabled",
                _("Use QEMU guest agent"),
                hint=_("Install qemu-guest-agent in the guest."),
                inline=False,
            ),
            Input("agent.freeze-fs", _FREEZE, inline=False),
            Input("agent.freeze-fs-on-backup", _FREEZE, legacy=True, inline=False),
            Input("agent.guest-fsfreeze", _FREEZE, legacy=True, inline=False),
        ),
    ),
    single(
        "hotplug",
        "Hotplug",
        labels=tuple(_HOTPLUG.items()),
        codec=Codec(_hotplug_features, lambda features: features or "0"),
        placeholder=_("Disabled"),
    ),
    common.PROTECTION,
    common.HOOK_SCRIPT,
    single("tablet", _("Use tablet for pointer")),
    single("keyboard", _("Keyboard layout")),
    single("acpi", _("ACPI support")),
    single("kvm", _("KVM acceleration")),
    single("freeze", _("Freeze CPU at startup")),
    single("reboot", _("Allow reboot"), hint=_("If disabled, a reboot stops the VM.")),
    Form(
        "localtime",
        _("Real-time clock"),
        (
            Input(
                "localtime",
                _("Time base"),
                labels=(("1", _("Local time")), ("0", "UTC")),
                placeholder=_("Default for the OS type"),
            ),
            Input("tdf", _("Time drift fix"), placeholder=_("Default for the OS type")),
            Input("startdate", _("Start date"), hint=_("Example: 2026-06-17T16:00:00"), inline=False),
        ),
    ),
    Form(
        "migrate_speed",
        _("Live migration"),
        (
            Input("migrate_speed", _("Rate limit (MiB/s)"), placeholder=_("Unlimited")),
            Input("migrate_downtime", _("Maximum downtime (s)")),
        ),
        headline=no_headline,
        empty=_("Default"),
    ),
    Form(
        "smbios1",
        _("SMBIOS settings"),
        (
            Input("smbios1.uuid", "UUID", placeholder=_("None"), inline=False),
            *(
                Input(f"smbios1.{name}", label, codec=Codec(_decoded, _encoded))
                for name, label in _SMBIOS_TEXTS.items()
            ),
        ),
        implies=_encode_other_texts,
    ),
    single("vmgenid", _("VM generation ID"), placeholder=_("None")),
    single("vmstatestorage", _("VM state storage"), lookup="images", placeholder=_("Automatic")),
    single("arch", _("Architecture"), legacy=True),
)
