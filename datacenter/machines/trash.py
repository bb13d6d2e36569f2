"""The trash: guests deleted within the last seven days, which can still be restored."""

from __future__ import annotations

from typing import Any

from django.utils.translation import gettext_noop as _

from datacenter.api.internal_call import ask_nodes
from datacenter.machines.dialogs import KEYS
from datacenter.sheets.actions import Action, ApiCall, Dialog
from datacenter.sheets.tables import Column, EmptyState, TableView

PATH = "/nodes/{node}/deleted-guests"


async def _rows(request: Any) -> list[dict[str, Any]]:
    """If several had the same ID, the API acts on the newest."""
    rows = sorted(await ask_nodes(request, PATH), key=lambda row: -row["deleted"])
    newest = {(row["node"], row["vmid"]): row["deleted"] for row in reversed(rows)}
    return [
        {**row, "label": f"{row['vmid']} ({row['name']})", "newest": newest[row["node"], row["vmid"]] == row["deleted"]}
        for row in rows
    ]


RESTORE = Action(
    "restore",
    _("Restore"),
    ApiCall("POST", f"{PATH}/{{vmid}}/restore"),
    title=_("Restore from trash"),
    keys=KEYS,
    dialog=Dialog(intro=_("The guest is restored with its ID, MAC addresses, disks and snapshots.")),
    applies=lambda row: row["newest"],
)
PURGE = Action(
    "purge",
    _("Delete permanently"),
    ApiCall("DELETE", f"{PATH}/{{vmid}}"),
    keys=KEYS,
    dialog=Dialog(intro=_("The guest's disks and all data on them are deleted. This cannot be undone.")),
    dangerous=True,
    applies=lambda row: row["newest"],
)
TRASH = TableView(
    "removed",
    _("Trash"),
    (
        Column("name", _("Name"), "name"),
        Column("vmid", _("ID")),
        Column("node", _("Node"), "name"),
        Column("used", _("Size"), "size"),
        Column("deleted", _("Deleted"), "datetime"),
        Column("until", _("Expires"), "datetime"),
    ),
    _rows,
    EmptyState("trash", _("The trash is empty"), _("Deleted guests can be restored from here for seven days.")),
    row_actions=(RESTORE, PURGE),
)
