"""Unmanaged guests, which were created directly in a node's libvirt or LXC, and the actions on adopted ones."""

from __future__ import annotations

from typing import Any

from django.utils.translation import gettext_noop as _

from datacenter.api.adoption import PATH
from datacenter.api.internal_call import ask_nodes
from datacenter.machines.dialogs import action
from datacenter.machines.inventory import STATUS_LABELS
from datacenter.machines.listed import TYPE_LABELS
from datacenter.machines.migration import storage_choices
from datacenter.sheets.own import Own
from datacenter.sheets.sheet import Act, Column, Field, Sheet, Values

WHY = _("Only root@pam can do this.")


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


def _may(own: Own, _row: Values) -> bool:
    return own.is_root


async def _storages(request: Any, row: Values) -> Values:
    return {"storages": tuple(each for each in await storage_choices(request, row, row["node"]) if each[0])}


ADOPT = Act(
    "adopt",
    _("Adopt"),
    _("Adopt guest"),
    "POST",
    PATH,
    (Field("vmid", _("ID"), "number", placeholder=_("auto"), optional=True),),
    ("node", "uuid"),
    lead=_("The guest keeps running with its disks, devices and addresses. You can release it again later."),
    applies=lambda row: not row["why"],
    may=_may,
    why=WHY,
)
UNMANAGED = Sheet(
    "foreign",
    _("Unmanaged guests"),
    "vm",
    (
        Column("name", _("Name"), "name"),
        Column("kind", _("Type"), "words"),
        Column("state", _("Status"), "words"),
        Column("node", _("Node"), "name"),
        Column("why", _("Problems"), "message"),
    ),
    _rows,
    (_("No unmanaged guests"), _("Guests created with virsh, virt-manager or lxc-create can be adopted here.")),
    of_row=(ADOPT,),
)
GIVE_BACK = action(
    "give-back",
    _("Release to libvirt"),
    "POST /give-back",
    icon="sign-out",
    lead=_("The guest keeps running on its node, but the cluster no longer manages it."),
    may=_may,
    why=WHY,
    applies=lambda row: row["adopted"] and bool(row["status"]),
)
CONVERT = action(
    "convert",
    _("Convert to native VM"),
    "POST /convert",
    (Field("storage", _("Target storage"), "choice", choices="storages", value="local"),),
    icon="wrench",
    lead=_(
        "Copies the disks and switches the VM to Quire's virtual hardware, so network interfaces may get new names. "
        "The VM can then be edited and cloned, but no longer released to libvirt."
    ),
    dangerous=True,
    fill=_storages,
    may=_may,
    why=WHY,
    applies=lambda row: row["adopted"] and row["status"] == "stopped",
)
