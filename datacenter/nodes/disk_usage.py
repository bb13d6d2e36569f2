"""A node's Disk Usage page: the largest files and directories on the file system of its state directory."""

from __future__ import annotations

from typing import Any

from django.urls import reverse
from django.utils.translation import gettext
from django.utils.translation import gettext_noop as _

from datacenter.nodes import tables
from datacenter.sheets.privileges import Privileges
from datacenter.sheets.tables import Column, EmptyState, Notes, TableView

_PATH = "disks/usage"


async def _totals(request: Any) -> list[dict[str, Any]]:
    usage = await tables.read(request, _PATH)
    if usage is None:
        return []
    return [{**usage, "entries": None, "inodes_avail": usage["inodes_avail"] if usage["inodes"] else ""}]


async def _entries(request: Any) -> list[dict[str, Any]]:
    usage = await tables.read(request, _PATH)
    return [_row(each, tables.node_of(request)) for each in (usage["entries"] if usage else ())]


def _row(entry: dict[str, Any], node: str) -> dict[str, Any]:
    volid, is_directory = entry.get("volid", ""), entry["type"] == "directory"
    url = reverse("storage-tab", args=[node, volid.partition(":")[0], entry["content"]]) if volid else ""
    return {
        "path": entry["path"].rstrip("/") + "/" if is_directory else entry["path"],
        "size": entry["size"],
        "files": entry["files"] if is_directory else "",
        "volume": {
            "template": "nodes/_volume_link.html",
            "volid": volid,
            "url": url,
            "protected": entry.get("protected"),
        },
    }


async def _notes(request: Any, _privs: Privileges) -> list[str]:
    usage = await tables.read(request, _PATH)
    if usage is None or usage["complete"]:
        return []
    return [gettext("The scan reached its time limit, so the list is incomplete.")]


FILE_SYSTEM = TableView(
    "disk-usage",
    _("Disk Usage"),
    columns=(
        Column("mountpoint", _("Mount point"), "name"),
        Column("total", _("Size"), "size"),
        Column("used", _("Used"), "size"),
        Column("avail", _("Available"), "size"),
        Column("inodes_avail", _("Free inodes")),
    ),
    rows=_totals,
    empty=EmptyState("storage", _("No data")),
    notes=Notes(tables.notes),
)
LARGEST = TableView(
    "largest-files",
    _("Largest files and directories"),
    columns=(
        Column("path", _("Path"), "name"),
        Column("size", _("Size"), "size"),
        Column("files", _("Files")),
        Column("volume", _("Volume"), "template"),
    ),
    rows=_entries,
    intro=_(
        "Delete a volume on its storage's page, and other files in the node's shell. "
        "A directory's size excludes the entries that are listed separately."
    ),
    notes=Notes(_notes),
)
