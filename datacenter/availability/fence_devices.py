"""The dialog of a node's fence device. The API takes the agent's options as lines of `name=value`."""

from __future__ import annotations

from typing import Any

from django.utils.translation import gettext_noop as _

from datacenter.sheets.fields import ADVANCED, INLINE, Field

AGENTS = ("fence_ipmilan", "fence_redfish", "fence_idrac", "fence_ilo5", "fence_apc_snmp", "fence_virsh")
COMMON = ("ip", "ipport", "username", "plug")  # options that nearly all fence agents have
FIELDS = (
    Field(
        "agent",
        _("Fence agent"),
        suggestions=tuple((agent, agent) for agent in AGENTS),
        hint=_("From the Debian package fence-agents."),
        required=True,
    ),
    Field("ip", _("Address"), layout=INLINE),
    Field("ipport", _("Port"), "number", placeholder=_("default"), layout=INLINE),
    Field("username", _("User name")),
    Field(
        "password",
        _("Password"),
        "password",
        hint=_("Leave empty to keep the current value."),
        optional=True,
        autocomplete="new-password",
    ),
    Field("plug", _("Outlet or VM name"), hint=_("Only for PDUs and hypervisors.")),
    Field(
        "options",
        _("Other agent options"),
        "textarea",
        hint=_("One per line, as in the agent's manual. Example: lanplus=1"),
        layout=ADVANCED,
    ),
)


def field_values(options: str) -> dict[str, str]:
    """Moves the common options into fields of their own."""
    lines = {line.partition("=")[0]: line for line in options.splitlines()}
    common = {name: lines.pop(name).partition("=")[2] for name in COMMON if name in lines}
    return {**common, "options": "\n".join(lines.values())}


def parameters(values: dict[str, Any]) -> dict[str, Any]:
    lines = [f"{name}={values[name]}" for name in COMMON if values[name]]
    others = {name: value for name, value in values.items() if name not in COMMON}
    return {**others, "options": "\n".join([values["options"], *lines]).strip()}
