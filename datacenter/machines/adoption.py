"""Unmanaged guests, which were created directly in a node's libvirt or LXC, and the actions on adopted ones."""

from __future__ import annotations

from typing import Any

from django.utils.translation import gettext_noop as _

from datacenter.api.guests.adoption import PATH
from datacenter.api.internal_call import ask_nodes
from datacenter.machines.dialogs import action
from datacenter.machines.inventory import STATUS_LABELS
from datacenter.machines.listed import TYPE_LABELS
from datacenter.machines.migration import storage_choices
from datacenter.sheets.actions import Action, ApiCall, Button, Dialog, Guard
from datacenter.sheets.fields import Field, Values
from datacenter.sheets.tables import Column, EmptyState, TableView

GUARD = Guard(lambda privs, row: privs.is_root, _("Only root@pam can do this."))


async def _rows(request: Any) -> list[dict[str, Any]]:
    return [
        {
            **row,
            "label": row["name"],
            "kind": TYPE_LABELS[row["type"]],
            "state": STATUS_LABELS.get(row["status"], STATUS_LABELS["unknown"]),
            "why": " ".join(row["obstacles"]),
        }
        for row in await ask_nodes(request, PATH)
    ]


async def _storages(request: Any, row: Values) -> Values:
    return {"storages": tuple(each for each in await storage_choices(request, row, row["node"]) if each[0])}


ADOPT = Action(
    "adopt",
    _("Adopt"),
    ApiCall("POST", PATH),
    (Field("vmid", _("ID"), "number", placeholder=_("auto"), optional=True),),
    ("node", "uuid"),
    title=_("Adopt guest"),
    dialog=Dialog(
        intro=_("The guest keeps running with its disks, devices and addresses. You can release it again later.")
    ),
    applies=lambda row: not row["why"],
    guard=GUARD,
)
UNMANAGED = TableView(
    "foreign",
    _("Unmanaged guests"),
    (
        Column("name", _("Name"), "name"),
        Column("kind", _("Type"), "label"),
        Column("state", _("Status"), "label"),
        Column("node", _("Node"), "name"),
        Column("why", _("Problems"), "message"),
    ),
    _rows,
    EmptyState(
        "vm", _("No unmanaged guests"), _("Guests created with virsh, virt-manager or lxc-create can be adopted here.")
    ),
    row_actions=(ADOPT,),
)
GIVE_BACK = action(
    "give-back",
    _("Release to libvirt"),
    ApiCall("POST", "/give-back"),
    button=Button("sign-out"),
    dialog=Dialog(intro=_("The guest keeps running on its node, but the cluster no longer manages it.")),
    guard=GUARD,
    applies=lambda row: row["adopted"] and bool(row["status"]),
)
CONVERT = action(
    "convert",
    _("Convert to native VM"),
    ApiCall("POST", "/convert"),
    (Field("storage", _("Target storage"), "choice", choices="storages", value="local"),),
    button=Button("wrench"),
    dialog=Dialog(
        intro=_(
            "Copies the disks and switches the VM to Quire's virtual hardware, so network interfaces may get new "
            "names. The VM can then be edited and cloned, but no longer released to libvirt."
        ),
        load=_storages,
    ),
    dangerous=True,
    guard=GUARD,
    applies=lambda row: row["adopted"] and row["status"] == "stopped",
)
