"""The labels and status levels that the diagram and the tables share."""

from __future__ import annotations

from django.utils.translation import gettext_noop as _

from datacenter.sheets.fields import Values

INTERFACE_TYPES = {"eth": "NIC", "wlan": "Wi-Fi", "bond": _("Bond"), "bridge": _("Bridge"), "vlan": _("VLAN interface")}
ZONE_TYPES = {"vlan": "VLAN", "simple": "NAT", "vxlan": "VXLAN"}
PENDING = {"new": _("Pending creation"), "changed": _("Pending change"), "deleted": _("Pending deletion")}
VNET_STATES = {
    "error": ("bad", _("Error")),
    "pending": ("warning", _("Pending")),
    "available": ("good", _("Available")),
}


def interface_type(interface: Values) -> str:
    type_ = str(interface["type"])
    return _("NAT bridge") if interface.get("nat") else INTERFACE_TYPES.get(type_, type_)


def link_state(interface: Values) -> tuple[str, str]:
    """A status level and its label."""
    if not interface.get("active"):
        return "plain", _("Inactive")
    is_isolated = interface["type"] == "bridge" and not interface.get("bridge_ports")
    return ("good", _("Active")) if interface.get("carrier") or is_isolated else ("bad", _("No link"))
