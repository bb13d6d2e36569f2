"""The page of one storage on one node: its status, its usage and its volumes."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

from django.http import HttpResponse
from django.urls import reverse
from django.utils.translation import gettext
from django.utils.translation import gettext_noop as _
from django.views.decorators.http import require_GET, require_http_methods

from cluster import codec
from cluster.errors import NotFound, QuireError
from cluster.storage.kinds import DISKS
from datacenter.api import internal_call
from datacenter.pages import load_snapshot, show
from datacenter.session.page import page
from datacenter.sheets import views
from datacenter.sheets.context import bind_table, etag_of
from datacenter.sheets.privileges import Privileges
from datacenter.sheets.tables import Column, EmptyState, Notes, TableView
from datacenter.storage import library
from datacenter.storage.types import LABELS
from datacenter.storage.usage import usage

ROWS_MAX = 500
TYPES = {
    **library.KINDS,
    "images": _("VM disk"),
    "rootdir": _("Container volume"),
    "backup": _("Backup"),
    "snippets": _("Snippet"),
}


async def _status(request: Any) -> dict[str, Any]:
    """Raises NotFound, also for a storage that the user may not see."""
    place = request.resolver_match.kwargs
    for row in codec.to_builtins(await internal_call.ask(request, "GET", "/cluster/resources", {"type": "storage"})):
        if (row["node"], row["storage"]) == (place["node"], place["storage"]):
            return dict(row)
    message = gettext("Storage {storage} does not exist on node {node}.")
    raise NotFound(message.format(storage=place["storage"][:63], node=place["node"][:63]))


async def _listing(request: Any) -> tuple[list[dict[str, Any]], str]:
    """The volumes, or the reason why they cannot be listed. The node is queried once per request."""
    if not hasattr(request, "storage_listing"):
        status = await _status(request)
        request.storage_listing = [], ""
        if status["status"] == "available":
            place = {key: status[key] for key in ("node", "storage")}
            try:
                given = {**place, "references": "1"}
                volumes = codec.to_builtins(await internal_call.ask(request, "GET", library.CONTENT, given))
                request.storage_listing = [{**place, **volume} for volume in volumes], ""
            except QuireError as error:
                request.storage_listing = [], error.message
    listing: tuple[list[dict[str, Any]], str] = request.storage_listing
    return listing


async def _rows(request: Any) -> list[dict[str, Any]]:
    volumes, _error = await _listing(request)
    newest = sorted(volumes, key=lambda volume: ("unreferenced" not in volume, -volume["ctime"]))[:ROWS_MAX]
    return [
        {
            **volume,
            "used": None if "used_unknown" in volume else volume["used"],
            "volume": volume["volid"],
            "name": volume["volid"].partition(":")[2].rpartition("/")[2],
            "type": TYPES.get(volume["content"], volume["content"]),
            "guest": {
                "template": "storage/_guest.html",
                "vmid": volume.get("vmid"),
                "unreferenced": "unreferenced" in volume,
            },
        }
        for volume in sorted(
            newest, key=lambda volume: ("unreferenced" not in volume, volume["content"], volume["volid"])
        )
    ]


async def _notes(request: Any, _privs: Privileges) -> list[str]:
    volumes, error = await _listing(request)
    if len(volumes) > ROWS_MAX:
        message = gettext("Showing the newest {shown} of {total} volumes.")
        return [message.format(shown=ROWS_MAX, total=len(volumes))]
    return [error] if error else []


def _capacity(volumes: list[dict[str, Any]], status: dict[str, Any]) -> dict[str, Any]:
    """Of the guest disks that the user may see."""
    disks = [each for each in volumes if each["content"] in DISKS]
    unreferenced = [each["used"] for each in disks if "unreferenced" in each]
    provisioned = sum(each["size"] for each in disks)
    return {
        "provisioned": provisioned,
        "provisioned_share": provisioned / status["maxdisk"] if status.get("maxdisk") else None,
        "unreferenced": len(unreferenced),
        "unreferenced_size": sum(unreferenced),
    }


DELETE_DISK = replace(
    library.DELETE,
    name="delete-disk",
    title=_("Delete volume"),
    dialog=replace(library.DELETE.dialog, intro=_("No guest refers to this volume. Its data is deleted permanently.")),
    applies=lambda row: "unreferenced" in row,
)
VOLUMES = TableView(
    "volumes",
    _("Content"),
    columns=(
        Column("name", _("Name"), "name"),
        Column("type", _("Type"), "label"),
        Column("guest", _("Guest"), "template"),
        Column("format", _("Format")),
        Column("size", _("Size"), "size"),
        Column("used", _("Used"), "size"),
        Column("ctime", _("Date"), "datetime"),
    ),
    rows=_rows,
    empty=EmptyState("storage", _("No volumes"), _("Disks, images and backups on this storage appear here.")),
    row_actions=(library.DELETE, DELETE_DISK),
    notes=Notes(_notes, _("This list is incomplete:")),
    sortable=True,
)


@require_GET
@page
async def content_page(request: Any, node: str, storage: str) -> HttpResponse:
    """Responds with 204 if the page is already up to date."""
    status = await _status(request)
    volumes = await bind_table(
        request, VOLUMES, await Privileges.of(request), reverse("node-storage", args=[node, storage])
    )
    etag = etag_of([status, volumes.etag])
    if request.GET.get("mark") == etag:
        return HttpResponse(status=204)
    return await show(
        request,
        "storage/content.html",
        await load_snapshot(),
        section_url=reverse("storage"),
        storage=status,
        kind=LABELS.get(status["plugintype"], status["plugintype"]),
        usage=usage([status], shared=False),
        volumes=volumes,
        capacity=_capacity((await _listing(request))[0], status),
        etag=etag,
    )


@require_http_methods(["GET", "POST"])
@page
async def action(request: Any, node: str, storage: str, action: str) -> HttpResponse:
    return await views.dialog(request, VOLUMES, action, reverse("node-storage", args=[node, storage]))
