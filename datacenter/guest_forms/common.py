"""The forms and inputs that VMs and containers share."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

from django.utils.translation import gettext_noop as _

from datacenter.guest_forms.form import Form
from datacenter.guest_forms.inputs import OTHER, Codec, Input, choice_or_text
from datacenter.sheets.fields import Choices


def single(path: str, label: str, icon: str = "", **more: Any) -> Form:
    """A form with one field."""
    return Form(path.partition(".")[0], label, (Input(path, label, **more),), icon)


def ip_inputs(modes: Choices, modes6: Choices) -> tuple[Input, ...]:
    """The addressing mode, the static address and the gateway, for IPv4 and IPv6."""

    def family(name: str, suffix: str, modes: Choices, example: str) -> tuple[Input, ...]:
        labels = (("", _("None")), (OTHER, _("Static")), *modes)
        mode, address = choice_or_text(
            Input(f".ip{suffix}", name, name.lower(), labels=labels, inline=False),
            Input(f".ip{suffix}", _("Address (CIDR)"), placeholder=example, detail="{value}"),
        )
        return mode, address, Input(f".gw{suffix}", _("Gateway"), when=address.when)

    return *family("IPv4", "", modes, "192.0.2.10/24"), *family("IPv6", "6", modes6, "2001:db8::10/64")


def dns_forms(placeholder: str) -> tuple[Form, Form]:
    return (
        single("searchdomain", _("DNS domain"), placeholder=placeholder),
        single("nameserver", _("DNS servers"), placeholder=placeholder, hint=_("Separate addresses with spaces.")),
    )


TAGS = single(
    "tags",
    _("Tags"),
    placeholder=_("None"),
    hint=_("Separate tags with spaces or commas."),
    codec=Codec(lambda text, config: ", ".join(filter(None, text.split(";")))),
)
NOTES = single("description", _("Notes"), kind="textarea", placeholder=_("None"), hint=_("Markdown is supported."))
START_AT_BOOT = single("onboot", _("Start at boot"))
PROTECTION = single("protection", _("Protection"), hint=_("Prevents deleting the guest and its disks."))
STARTUP = Form(
    "startup",
    _("Startup order"),
    (
        Input("startup.order", _("Order"), placeholder=_("Any")),
        Input("startup.up", _("Startup delay (s)")),
        Input("startup.down", _("Shutdown timeout (s)")),
    ),
)
HOOK_SCRIPT = replace(
    single("hookscript", _("Hook script"), placeholder=_("None"), hint=_("Example: local:snippets/hook.sh")),
    root_only=True,
)
CPU_LIMIT = Input("cpulimit", _("CPU limit"), placeholder=_("Unlimited"), advanced=True)
CPU_UNITS = Input("cpuunits", _("CPU units"), advanced=True)

BRIDGE = Input(".bridge", _("Bridge"), lookup="bridges", detail="")
VLAN_TAG = Input(".tag", _("VLAN tag"), placeholder=_("No VLAN"), detail="VLAN {value}")
MAC_ADDRESS = Input(".macaddr", _("MAC address"), placeholder=_("auto"), permanent=True, detail="{value}")
FIREWALL = Input(".firewall", _("Firewall"))
DISCONNECTED = Input(".link_down", _("Disconnected"))
RATE = Input(".rate", _("Rate limit (MiB/s)"), placeholder=_("Unlimited"), advanced=True)
MTU = Input(".mtu", "MTU", placeholder=_("Default"), advanced=True)
TRUNKS = Input(".trunks", _("VLAN trunks"), placeholder=_("None"), advanced=True)
