"""The volumes of one storage on one node, with a table for each content type."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

from django.utils.translation import gettext
from django.utils.translation import gettext_noop as _

from cluster import codec
from cluster.errors import NotFound, QuireError
from cluster.storage.kinds import DISKS
from datacenter.api import internal_call
from datacenter.backups import archives
from datacenter.cells import guest_cell
from datacenter.machines import inventory
from datacenter.sheets.privileges import Privileges
from datacenter.sheets.tables import Column, EmptyState, Notes, TableView
from datacenter.storage import library
from datacenter.storage.tables import CONTENT

ROWS_MAX = 500
Listing = tuple[list[dict[str, Any]], str]


async def status_of(request: Any) -> dict[str, Any]:
    """Raises NotFound, also for a storage that the user may not see."""
    place = request.resolver_match.kwargs
    for row in codec.to_builtins(await internal_call.ask(request, "GET", "/cluster/resources", {"type": "storage"})):
        if (row["node"], row["storage"]) == (place["node"], place["storage"]):
            return dict(row)
    message = gettext("Storage {storage} does not exist on node {node}.")
    raise NotFound(message.format(storage=place["storage"][:63], node=place["node"][:63]))


async def listing(request: Any) -> Listing:
    """The volumes of the page's section, or why they cannot be listed. The node is queried once per request."""
    if not hasattr(request, "storage_listing"):
        tab = request.resolver_match.kwargs.get("tab", "")
        request.storage_listing = await _list(request, tab if tab in TABLES else "")
    found: Listing = request.storage_listing
    return found


async def _list(request: Any, content: str) -> Listing:
    status = await status_of(request)
    if status["status"] != "available":
        return [], status.get("reason") or gettext("The status is not available yet.")
    place = {key: status[key] for key in ("node", "storage")}
    params = {**place, "references": "1"} | ({"content": content} if content else {})
    try:
        volumes = codec.to_builtins(await internal_call.ask(request, "GET", library.CONTENT, params))
    except QuireError as error:
        return [], error.message
    return [{**place, **volume} for volume in volumes], ""


async def _files(request: Any) -> list[dict[str, Any]]:
    volumes, _error = await listing(request)
    newest = sorted(volumes, key=lambda volume: ("unreferenced" not in volume, -volume["ctime"]))[:ROWS_MAX]
    return [
        {
            **volume,
            "used": None if "used_unknown" in volume else volume["used"],
            "volume": volume["volid"],
            "label": volume["volid"],
            "name": volume["volid"].partition(":")[2].rpartition("/")[2],
        }
        for volume in sorted(newest, key=lambda volume: ("unreferenced" not in volume, volume["volid"]))
    ]


async def _disks(request: Any) -> list[dict[str, Any]]:
    """Only a guest that the user may see is named and linked."""
    guests = await inventory.configured(request.quire_user.username)
    links = {each.vmid: guest_cell(each.vmid, each.name, "summary", each.type) for each in guests}
    rows = await _files(request)
    for row in rows:
        vmid = row.get("vmid", 0)
        owner = {"vmid": vmid, "link": links.get(vmid), "unreferenced": "unreferenced" in row}
        row["guest"] = {"template": "storage/_guest.html", **owner}
    return rows


async def _notes(request: Any, _privs: Privileges) -> list[str]:
    volumes, error = await listing(request)
    if len(volumes) > ROWS_MAX:
        message = gettext("Showing the newest {shown} of {total} volumes.")
        return [message.format(shown=ROWS_MAX, total=len(volumes))]
    return [error] if error else []


DELETE_DISK = replace(
    library.DELETE,
    name="delete-disk",
    title=_("Delete volume"),
    dialog=replace(library.DELETE.dialog, intro=_("No guest refers to this volume. Its data is deleted permanently.")),
    applies=lambda row: "unreferenced" in row,
)
_NAME, _DATE = Column("name", _("Name"), "name"), Column("ctime", _("Date"), "datetime")
_DETAILS = (Column("format", _("Format")), Column("size", _("Size"), "size"))
_FILES = TableView(
    "",
    "",
    (_NAME, *_DETAILS, _DATE),
    _files,
    EmptyState("file", _("No files")),
    row_actions=(library.DELETE,),
    notes=Notes(_notes, _("This list is incomplete:")),
    sortable=True,
)
_DISKS = replace(
    _FILES,
    columns=(_NAME, Column("guest", _("Guest"), "template"), *_DETAILS, Column("used", _("Used"), "size"), _DATE),
    rows=_disks,
    empty=EmptyState("storage", _("No volumes")),
    row_actions=(DELETE_DISK,),
)
# Only for the dialog URLs of release 0.3.0, which name no content type.
ALL_VOLUMES = replace(_FILES, name="volumes", row_actions=(library.DELETE, DELETE_DISK))
_BACKUPS = replace(
    archives.ARCHIVES,
    columns=tuple(each for each in archives.ARCHIVES.columns if each.key != "place"),
    empty=EmptyState("backup", _("No backups")),
)
TABLES = {
    name: replace(_BACKUPS if name == "backup" else _DISKS if name in DISKS else _FILES, name=name, title=label)
    for name, label in CONTENT
}
