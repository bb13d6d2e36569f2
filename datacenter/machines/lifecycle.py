"""The dialogs that clone a guest, convert it to a template, unlock it and delete it."""

from __future__ import annotations

from typing import Any

from django.utils.translation import gettext_noop as _

from cluster.control.guest_requests import GuestSnapshots
from cluster.control.preview_requests import Consequence
from cluster.errors import QuireError
from datacenter import gateway
from datacenter.guest_forms import config, lookups
from datacenter.guest_forms.pools import POOL, pool_choices
from datacenter.machines.dialogs import action, on_guest
from datacenter.machines.migration import CONTENT, nodes
from datacenter.sheets.actions import ApiCall, Button, Dialog
from datacenter.sheets.fields import INLINE, Choices, Field, Select, Values

ALLOCATE = _("Requires VM.Allocate on this guest.")


async def _clone_defaults(request: Any, row: Values) -> Values:
    others = sorted(each["node"] for each in await nodes(request) if each["node"] != row["node"])
    modes = (("", _("Linked clone")),) if row["status"] == "template" and row["type"] == "qemu" else ()
    return {
        "name": f"{row['name'][:61]}-2".replace(" ", "-"),
        "modes": (*modes, ("1", _("Full clone"))),
        "storages": (("", _("Same as source")), *await lookups.storages(request, row["node"], CONTENT[row["type"]])),
        "snapshots": await _snapshots(request, row["vmid"]),
        "pool": None,  # the source's pool would give its users access to the clone
        "pools": await pool_choices(request, row["vmid"]),
        "targets": (("", row["node"]), *((name, name) for name in others)),
    }


async def _snapshots(request: Any, vmid: int) -> Choices:
    """Newest first, after the current state. Empty for a guest without snapshots."""
    try:
        rows = await gateway.call(GuestSnapshots(vmid, user=request.quire_user.username))
    except QuireError:  # this node has no hypervisor
        return ()
    names = [each["name"] for each in reversed(rows) if each["name"] != "current" and not each.get("snapstate")]
    return (("", _("Current state")), *((name, name) for name in names)) if names else ()


async def _check_clone(request: Any, values: dict[str, Any]) -> list[Consequence]:
    source = await config.load(request)
    clone = {"node": values.get("target", source.node), "vmid": values.get("newid", ""), "pool": values.get("pool", "")}
    return await config.preview_new(
        request, clone, source=source.vmid, snapshot=values.get("snapname", ""), storage=values.get("storage", "")
    )


CLONE = action(
    "clone",
    _("Clone"),
    ApiCall("POST", "/clone"),
    (
        Field("name", _("Name"), optional=True, layout=INLINE),
        Field("newid", _("ID"), "number", placeholder=_("auto"), optional=True, layout=INLINE),
        POOL,
        Field(
            "snapname", _("Snapshot"), "choice", choices="snapshots", optional=True, select=Select(hide_if_empty=True)
        ),
        Field("full", _("Mode"), "choice", choices="modes", optional=True),
        Field("storage", _("Target storage"), "choice", choices="storages", optional=True, when=("full", "1")),
        Field(
            "target",
            _("Target node"),
            "choice",
            choices="targets",
            hint=_("Cloning to another node requires shared storage."),
            optional=True,
        ),
    ),
    button=Button("copy"),
    dialog=Dialog(load=_clone_defaults),
    check=_check_clone,
    guard=on_guest("VM.Clone", _("Requires VM.Clone on this guest.")),
    applies=lambda row: row["status"] in ("running", "paused", "stopped", "template") and not row["adopted"],
)
TEMPLATE = action(
    "template",
    _("Convert to template"),
    ApiCall("POST", "/template"),
    button=Button("template"),
    dialog=Dialog(intro=_("A template can be cloned but not started. This cannot be undone.")),
    dangerous=True,
    guard=on_guest("VM.Allocate", ALLOCATE),
    applies=lambda row: row["status"] == "stopped" and not row["adopted"],
)
UNLOCK = action(
    "unlock",
    _("Unlock"),
    ApiCall("PUT", "/config", fixed={"delete": "lock"}),
    button=Button("lock"),
    dialog=Dialog(
        intro=_("Removes a lock left by an interrupted task. The lock of a running task cannot be removed."),
        submit=_("Unlock"),
    ),
    guard=on_guest("VM.Allocate", ALLOCATE),
    applies=lambda row: bool(row["abandoned"]),
)
DELETE = action(
    "remove",
    _("Delete"),
    ApiCall("DELETE", ""),
    button=Button("trash"),
    dialog=Dialog(
        intro=_("A deleted guest stays in the trash with its disks for seven days, and is then deleted permanently.")
    ),
    dangerous=True,
    guard=on_guest("VM.Allocate", ALLOCATE),
    applies=lambda row: row["status"] in ("stopped", "template") and not row["adopted"],
)
