"""Guests whose local disks are missing, for example after a node was replaced."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

from django.utils.translation import gettext_noop as _

from cluster.message import Message, joined
from datacenter.api.backup.missing_disks import PATH
from datacenter.api.internal_call import ask_nodes
from datacenter.cells import guest_cell
from datacenter.sheets.actions import Action, ApiCall, Button, Dialog, OpenTask
from datacenter.sheets.fields import Values
from datacenter.sheets.privileges import Privileges
from datacenter.sheets.tables import Column, EmptyState, Notes, TableView


async def _rows(request: Any) -> list[dict[str, Any]]:
    request.unchecked_nodes = []
    return [
        {
            **row,
            "label": f"{row['vmid']} ({row['name']})" if row["name"] else str(row["vmid"]),
            "guest": guest_cell(row["vmid"], row["name"], "backup", row["type"]),
            "archive": row["backup"],
            "target": row["replica"],
            "problem": row["error"] or _problem(row),
        }
        for row in await ask_nodes(request, PATH, on_error=request.unchecked_nodes.append)
    ]


async def _notes(request: Any, _privs: Privileges) -> list[str]:
    return sorted(request.unchecked_nodes)


def _problem(row: Values) -> str:
    surviving = Message("Still present: {volumes}", volumes=", ".join(row["surviving"])) if row["surviving"] else ""
    return joined([", ".join(row["volumes"]), surviving, row["partial_replica"]], ". ")


USE_REPLICA = Action(
    "replica",
    _("Use replica"),
    ApiCall("POST", f"{PATH}/{{vmid}}/recover"),
    title=_("Recover from replica"),
    keys=("node", "vmid", "target"),
    dialog=Dialog(
        intro=_(
            "The guest moves to the node that has its newest replica; start it there. "
            "Its snapshots and all later changes are lost, also on local disks that are still present."
        )
    ),
    applies=lambda row: bool(row["replica"]) and not row["error"],
    on_success=OpenTask(),
    button=Button(prominent=True),
)
RESTORE = replace(
    USE_REPLICA,
    name="restore",
    label=_("Restore backup"),
    title=_("Restore the newest backup"),
    call=replace(USE_REPLICA.call, path=f"{PATH}/{{vmid}}/restore"),
    keys=("node", "vmid", "archive"),
    dialog=replace(
        USE_REPLICA.dialog,
        intro=_(
            "The guest gets the backup's configuration and disks, and loses its snapshots. "
            "Disks that are still present are kept, as unused disks if the backup replaces them."
        ),
    ),
    applies=lambda row: bool(row["backup"]) and not row["error"],
)
MISSING_DISKS = TableView(
    "missing-disks",
    _("Missing disks"),
    (
        Column("guest", _("Guest"), "template"),
        Column("node", _("Node"), "name"),
        Column("problem", _("Missing disks"), "message"),
        Column("replica_time", _("Newest replica"), "datetime"),
        Column("backup_time", _("Newest backup"), "datetime"),
    ),
    _rows,
    EmptyState(
        "warning",
        _("No missing disks found"),
        _("Guests appear here if their local disks are lost, for example with a replaced node."),
    ),
    row_actions=(USE_REPLICA, RESTORE),
    intro=_("Mount or import the disks that survived before you recover a guest."),
    notes=Notes(_notes, _("This list is incomplete:")),
)
