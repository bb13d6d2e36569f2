"""The Add node and Reinstall dialogs: generate an answer file, and show the node's arrival."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

from django.http import HttpResponse
from django.utils.translation import gettext
from django.utils.translation import gettext_noop as _
from django.views.decorators.http import require_GET, require_http_methods

from cluster.control.installation_requests import AnswerDefaults, Defaults
from cluster.control.status_requests import Status
from cluster.control.token_requests import TokenRows
from datacenter import gateway
from datacenter.api.permission import ROOT
from datacenter.pages import fragment, needs
from datacenter.session.page import page
from datacenter.sheets import views
from datacenter.sheets.actions import Action, ApiCall, Dialog, ShowResult
from datacenter.sheets.fields import ADVANCED, ADVANCED_INLINE, INLINE, Field, Layout

DEFAULTS_TIMEOUT_S = 30.0
STOP_POLLING = 286  # htmx's status code
ADD = _("Creates an answer file with which the installer image sets up a server and joins it to this cluster.")
REINSTALL = _(
    "Creates an answer file that erases the node's system disk, including local and local-lvm, and replaces the node. "
    "Its guest configs and data disks are kept."
)


@require_http_methods(["GET", "POST"])
@page
@needs(ROOT)
async def add_node(request: Any, name: str = "") -> HttpResponse:
    """`name` is the node to reinstall."""
    defaults = await gateway.call(AnswerDefaults(name, request.quire_user.username), timeout_s=DEFAULTS_TIMEOUT_S)
    action = Action(
        "answer-file",
        _("Create answer file"),
        ApiCall("POST", "/cluster/config/answer-file", fixed={"name": name, "reinstall": "1"} if name else None),
        tuple(_fields(name, defaults)),
        title=gettext("Reinstall {name}").format(name=name) if name else _("Add node"),
        dialog=Dialog(intro=REINSTALL if name else ADD),
        on_success=ShowResult("membership/_answer_file.html"),
    )
    return await views.standalone(request, action)


@require_GET
@page
@needs(ROOT)
async def arrival(request: Any, name: str) -> HttpResponse:
    """An answer file's token has the name of its node."""
    token = next((each for each in await gateway.call(TokenRows()) if each["name"] == name), None)
    if token and token["used_by"]:
        nodes = (await gateway.call(Status()))["cluster"]["nodes"]
        state = "joined" if any(each["name"] == name and each["online"] for each in nodes) else "joining"
    else:
        state = "waiting" if token and token["state"] == "good" else "invalid"
    status = STOP_POLLING if state in ("joined", "invalid") else 200
    return fragment(request, "membership/_arrival.html", status=status, name=name, state=state)


def _fields(name: str, defaults: Defaults) -> Iterator[Field]:
    is_restored = bool(defaults["cidr"])
    if not name:
        yield Field("name", _("Name"), required=True, layout=INLINE)
    yield Field("domain", _("DNS domain"), placeholder=defaults["domain"], layout=INLINE)
    if is_restored:
        yield Field("former", _("IP address"), "info", value=defaults["cidr"])
    else:
        yield Field("cidr", _("IP address"), required=True, hint=_subnet_hint(defaults["subnet"]))
        for number, subnet in defaults["links"].items():
            label = gettext("Link {number}").format(number=number)
            yield Field(f"link{number}", label, required=True, hint=_subnet_hint(subnet))
        yield Field("gateway", _("Gateway"), placeholder=_("auto"), layout=ADVANCED)
    yield from _nic_fields(defaults)
    yield Field(
        "disks",
        _("System disk"),
        value=defaults["disks"],
        required=True,
        hint=_("Serial number or device name, like sda. Enter two for a mirror."),
    )
    yield Field("password", _("Root password"), "password", required=True, autocomplete="new-password")
    yield Field("copy-ssh-keys", _("Copy root's SSH keys"), "check")
    yield Field("copy-keyboard", _("Copy keyboard layout"), "check")
    if name and not defaults["writable"]:
        hint = _("Restores quorum by retiring the node now. It must be powered off.")
        yield Field("gone", _("Declare the old installation permanently lost"), "check", hint=hint)
    layout = ADVANCED if defaults["dns"] else Layout()
    yield Field("dns", _("DNS servers"), placeholder=defaults["dns"] or _("none"), layout=layout)
    file_systems = (("ext4", "ext4"), ("xfs", "XFS"))
    yield Field("filesystem", _("File system"), "choice", choices=file_systems, layout=ADVANCED_INLINE)
    yield Field("hours", _("Valid for (hours)"), "number", value=24, optional=True, layout=ADVANCED_INLINE)
    hint = _("Requires serial numbers. Never erases another installation from the Quire image.")
    yield Field("overwrite", _("Erase the system disk even if it holds data"), "check", hint=hint, layout=ADVANCED)


def _nic_fields(defaults: Defaults) -> Iterator[Field]:
    label = _("Management NIC")
    if defaults["cidr"]:
        hint = _("The new MAC address, if the NIC was replaced.")
        yield Field("nic", label, placeholder=_("auto"), hint=hint, layout=ADVANCED)
    elif defaults["uplink"]:
        hint = gettext("Names or MAC addresses. The node gets these interfaces on top: {names}.")
        yield Field("nic", label, placeholder=defaults["nics"], hint=hint.format(names=defaults["uplink"]))
        yield Field("plain-network", _("Use one untagged NIC, without bond and VLAN"), "check")
    else:
        hint = _("Name or MAC address. Required if several NICs are connected.")
        yield Field("nic", label, placeholder=_("auto"), hint=hint)


def _subnet_hint(subnet: str) -> str:
    return gettext("A free address in {subnet}.").format(subnet=subnet) if subnet else ""
