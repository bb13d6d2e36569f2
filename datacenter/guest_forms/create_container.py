"""The dialog Create container, from a template or an OCI image."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from typing import Any

from django.utils.translation import gettext
from django.utils.translation import gettext_noop as _

from cluster.control.storage_requests import CATALOG_PREFIX
from cluster.errors import InvalidInput
from datacenter.guest_forms import create_vm, saved_keys
from datacenter.guest_forms.create_vm import GUEST_ID, HA, NODE, ON_BOOT, START, TAGS, VLAN, chosen_storage
from datacenter.guest_forms.pools import POOL
from datacenter.guest_forms.volumes import gib
from datacenter.sheets.actions import Action, ApiCall
from datacenter.sheets.fields import ADVANCED, INLINE, Choices, Field, Select, Values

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
    network, address = create_vm.attachment(values, "bridge"), create_vm.ip_config(values)
    if not values["ostemplate"]:
        raise InvalidInput("no template", fields={"ostemplate": gettext(_TEMPLATE_HINT)})
    if address and not network:
        raise InvalidInput("no bridge", fields={"bridge": gettext("Select a bridge for the IP address.")})
    config = {"storage": chosen_storage(values), "rootfs": gib(values)}
    del values["size"]
    if network:
        attached = (f"{name}={text}" for name, text in network.items())
        config["net0"] = ",".join(("name=eth0", *attached, address or "ip=dhcp", "firewall=1"))
    if keys := create_vm.all_keys(values, "ssh-public-keys"):
        config["ssh-public-keys"] = keys
    if values.pop("nesting") == "1":
        config["features"] = NESTING
    return create_vm.without_defaults(values) | config


CREATE = Action(
    "container",
    _("Create"),
    ApiCall("POST", "/nodes/{node}/lxc"),
    (
        Field("hostname", _("Hostname"), layout=INLINE, optional=True),
        NODE,
        replace(POOL, layout=INLINE),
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
        Field("storage", _("Storage"), "choice", choices="roots", layout=INLINE),
        Field("bridge", _("Network"), "choice", choices="bridges", value=None, layout=INLINE, parameter="net0"),
        VLAN,
        Field("address", _("IP address (CIDR)"), placeholder=_("DHCP"), layout=INLINE, parameter="net0.ip net0.ip6"),
        Field("gateway", _("Gateway"), layout=INLINE, parameter="net0.gw net0.gw6"),
        TAGS,
        START,
        ON_BOOT,
        HA,
        saved_keys.SAVED,
        saved_keys.entry_field("ssh-public-keys"),
        saved_keys.REMEMBER,
        Field("password", _("Root password"), "password", optional=True, autocomplete="new-password", layout=INLINE),
        GUEST_ID,
        Field(
            "nesting",
            "Nesting",
            "check",
            _("Needed by Docker and by systemd's sandboxing."),
            value="1",
            layout=ADVANCED,
        ),
    ),
    dialog=create_vm.WIDE,
    title=_("Create container"),
)
