"""The dialog Create Container, from a template or an OCI image."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from django.utils.translation import gettext
from django.utils.translation import gettext_noop as _

from cluster.control.storage_requests import CATALOG_PREFIX
from cluster.errors import InvalidInput
from datacenter.guest_forms.create_vm import GUEST_ID, NODE, START, chosen_storage
from datacenter.guest_forms.pools import POOL
from datacenter.guest_forms.volumes import gib
from datacenter.sheets.actions import Action, ApiCall
from datacenter.sheets.fields import ADVANCED, ADVANCED_INLINE, INLINE, Choices, Field, Select, Values

# systemd needs nesting as well. In an unprivileged container it grants no rights on the host.
NESTING = "nesting=1,keyctl=1"
_TEMPLATE_HINT = _("Update the catalog to choose a distribution, or add templates under Datacenter → Images.")


def choices(storages: Choices, bridges: Choices, templates: Choices) -> dict[str, Choices]:
    return {"roots": storages, "bridges": (*bridges, ("", _("No network"))), "templates": templates}


def template_choices(library: Sequence[Values], catalog: Sequence[Values]) -> Choices:
    """The stored templates, and then the others in the catalog."""
    stored = {each["volume"]: each["file"] for each in library if each["content"] == "vztmpl"}
    missing = (each["template"] for each in catalog if each["template"] not in stored.values())
    return (
        *stored.items(),
        *((CATALOG_PREFIX + name, gettext("{name} (download)").format(name=name)) for name in missing),
    )


def settings(values: dict[str, Any]) -> dict[str, Any]:
    """The dialog's input as parameters of the API."""
    bridge, address, gateway = (values.pop(name, "") for name in ("bridge", "address", "gateway"))
    if not values["ostemplate"]:
        raise InvalidInput("no template", fields={"ostemplate": gettext(_TEMPLATE_HINT)})
    if address and not bridge:
        raise InvalidInput("no bridge", fields={"bridge": gettext("Select a bridge for the IP address.")})
    if bad := [name for name, text in (("address", address), ("gateway", gateway)) if "," in text]:
        raise InvalidInput("invalid address", fields=dict.fromkeys(bad, gettext("Commas are not allowed here.")))
    config = {"storage": chosen_storage(values), "rootfs": gib(values)}
    del values["size"]
    if bridge:
        six = "6" if ":" in address else ""
        nic = {"name": "eth0", "bridge": bridge, f"ip{six}": address or "dhcp", f"gw{six}": gateway, "firewall": "1"}
        config["net0"] = ",".join(f"{name}={value}" for name, value in nic.items() if value)
    if values.pop("nesting") == "1":
        config["features"] = NESTING
    return values | config


CREATE = Action(
    "container",
    _("Create"),
    ApiCall("POST", "/nodes/{node}/lxc", convert=settings),
    (
        Field("hostname", _("Hostname"), layout=INLINE, optional=True),
        NODE,
        POOL,
        Field(
            "ostemplate",
            _("Template"),
            "choice",
            _TEMPLATE_HINT,
            choices="templates",
            select=Select(reload=(_("Update catalog"), "update-catalog")),
        ),
        Field("cores", _("Cores"), "number", value="1", layout=INLINE, optional=True, placeholder=_("Unlimited")),
        Field("memory", _("Memory (MiB)"), "number", value="512", layout=INLINE, required=True),
        Field("size", _("Disk size (GiB)"), value="8", layout=INLINE, required=True, parameter="rootfs"),
        Field("ssh-public-keys", _("SSH public key"), "textarea", optional=True, placeholder="ssh-ed25519 AAAA…"),
        Field("password", _("Root password"), "password", optional=True, autocomplete="new-password", layout=INLINE),
        Field("bridge", _("Network"), "choice", choices="bridges", value=None, layout=INLINE, parameter="net0"),
        START,
        Field("storage", _("Storage"), "choice", choices="roots", layout=ADVANCED_INLINE),
        GUEST_ID,
        Field(
            "address",
            _("IP address (CIDR)"),
            placeholder="DHCP",
            layout=ADVANCED_INLINE,
            parameter="net0.ip net0.ip6",
        ),
        Field("gateway", _("Gateway"), layout=ADVANCED_INLINE, parameter="net0.gw net0.gw6"),
        Field(
            "nesting",
            "Nesting",
            "check",
            _("Needed by Docker and by systemd's sandboxing."),
            value="1",
            layout=ADVANCED,
        ),
    ),
    title=_("Create Container"),
)
