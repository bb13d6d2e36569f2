"""The image library: ISO images, cloud images and container templates on all storages, with download and upload.

A shared storage is listed through one node, a local storage through each.
"""

from __future__ import annotations

import asyncio
from functools import partial
from typing import Any
from urllib.parse import unquote, urlsplit

from django.utils.translation import gettext
from django.utils.translation import gettext_noop as _

from cluster import codec
from cluster.errors import InvalidInput, QuireError
from cluster.message import joined
from datacenter.api import internal_call
from datacenter.pages import load_snapshot
from datacenter.sheets.actions import Action, ApiCall, Button, Dialog, Guard
from datacenter.sheets.fields import Choices, Field
from datacenter.sheets.page import TablePage
from datacenter.sheets.privileges import Privileges
from datacenter.sheets.tables import Column, EmptyState, Notes, TableView

CONTENT = "/nodes/{node}/storage/{storage}/content"
KINDS = {"import": _("Cloud image"), "iso": _("ISO image"), "vztmpl": _("Container template")}
ENDS = {
    end + compression: content
    for end, content in ((".iso", "iso"), (".tar", "vztmpl"))
    for compression in ("", ".gz", ".xz", ".zst", ".bz2")
}
ALGORITHMS = {32: "md5", 40: "sha1", 56: "sha224", 64: "sha256", 96: "sha384", 128: "sha512"}


async def _places(request: Any) -> list[dict[str, str]]:
    """Each storage for such files, with a node that has it. `problem` is why no node can list it."""
    resources = codec.to_builtins(await internal_call.ask(request, "GET", "/cluster/resources", {"type": "storage"}))
    found: dict[tuple[str, str], dict[str, str]] = {}
    for row in sorted(resources, key=lambda row: row["status"] != "available"):
        if set(row.get("content", "").split(",")) & set(KINDS):
            of = "" if row.get("shared") else row["node"]
            problem = "" if row["status"] == "available" else row.get("reason") or row["status"]
            found.setdefault(
                (row["storage"], of), {"node": row["node"], "storage": row["storage"], "of": of, "problem": problem}
            )
    return list(found.values())


async def _listing(request: Any) -> tuple[list[dict[str, Any]], list[str]]:
    """The files, and a note for each storage that cannot be listed. The storages are queried once per request."""

    async def of(place: dict[str, str]) -> list[dict[str, Any]]:
        if place["problem"]:
            return []
        try:
            volumes = await internal_call.ask(request, "GET", CONTENT, {key: place[key] for key in ("node", "storage")})
        except QuireError as error:
            place["problem"] = error.message
            return []
        return [_row(place, each) for each in codec.to_builtins(volumes) if each["content"] in KINDS]

    if not hasattr(request, "image_listing"):
        places = await _places(request)
        rows = [row for rows in await asyncio.gather(*map(of, places)) for row in rows]
        notes = [joined((_words(each), each["problem"]), ": ") for each in places if each["problem"]]
        request.image_listing = sorted(rows, key=lambda row: (row["file"].lower(), row["volume"])), notes
    listing: tuple[list[dict[str, Any]], list[str]] = request.image_listing
    return listing


async def files(request: Any) -> list[dict[str, Any]]:
    return (await _listing(request))[0]


async def _notes(request: Any, _privs: Privileges) -> list[str]:
    is_simulated = (await load_snapshot()).cluster.engine == "simulated"  # its other nodes have no API
    return [] if is_simulated else (await _listing(request))[1]


def _row(place: dict[str, str], volume: dict[str, Any]) -> dict[str, Any]:
    file, where = volume["volid"].rpartition("/")[2], _words(place)
    is_appliance = volume["format"] in ("ova", "ovf", "vmx")
    return {
        "node": place["node"],
        "storage": place["storage"],
        "where": where,
        "volume": volume["volid"],
        "file": file,
        "kind": _("VM to import") if is_appliance else KINDS[volume["content"]],
        "is_appliance": is_appliance,
        "content": volume["content"],
        "size": volume["size"],
        "made": volume["ctime"],
        "label": f"{file} · {where}",
    }


async def _choices(request: Any) -> dict[str, Choices]:
    found = (each for each in await _places(request) if not each["problem"])
    return {"places": tuple((f"{one['node']}/{one['storage']}", _words(one)) for one in found)}


def _words(place: dict[str, str]) -> str:
    return f"{place['storage']} ({place['of']})" if place["of"] else place["storage"]


def _wanted(values: dict[str, Any]) -> dict[str, Any]:
    """The file's name and kind follow from the address, the kind of its checksum from the length."""
    node, _slash, storage = values.pop("place").partition("/")
    url, checksum = values["url"], values.get("checksum", "")
    file = unquote(urlsplit(url).path).rpartition("/")[2]
    content = next((content for end, content in ENDS.items() if file.lower().endswith(end)), "import")
    wanted = {"node": node, "storage": storage, "url": url, "filename": file or "image", "content": content}
    return wanted | ({"checksum": checksum, "checksum-algorithm": algorithm_of(checksum)} if checksum else {})


def _pulled(values: dict[str, Any]) -> dict[str, Any]:
    node, _slash, storage = values.pop("place").partition("/")
    return {**values, "node": node, "storage": storage}


def algorithm_of(checksum: str) -> str:
    """By its length. Raises InvalidInput."""
    if len(checksum) not in ALGORITHMS:
        raise InvalidInput("no checksum", fields={"checksum": gettext("must be a complete checksum, such as SHA-256")})
    return ALGORITHMS[len(checksum)]


REMOVE_GUARD = Guard(
    lambda privs, row: privs.holds("Datastore.Allocate", f"/storage/{row['storage']}"),
    _("Requires Datastore.Allocate on the storage."),
)
DENIED = _("Requires Datastore.AllocateTemplate on a storage.")
FETCH_GUARD = Guard(lambda privs, row: privs.holds_within("Datastore.AllocateTemplate", "/storage"), DENIED)
_STORAGE = Field("place", _("Storage"), "choice", choices="places")
_fetch_action = partial(Action, guard=FETCH_GUARD)
DOWNLOAD = _fetch_action(
    "fetch",
    _("Download from URL"),
    ApiCall("POST", "/nodes/{node}/storage/{storage}/download-url", convert=_wanted),
    fields=(
        Field("url", _("URL"), hint=_("A cloud image (.qcow2, .img), an ISO image, an OVA or a container template.")),
        Field("checksum", _("Checksum"), optional=True, hint=_("Optional. MD5, SHA-1 or SHA-2.")),
        _STORAGE,
    ),
    dialog=Dialog(submit=_("Download")),
    button=Button("download"),
)
PULL = _fetch_action(
    "pull",
    _("Pull OCI image"),
    ApiCall("POST", "/nodes/{node}/storage/{storage}/oci-registry-pull", convert=_pulled),
    fields=(Field("reference", _("Image reference"), hint=_("Example: docker.io/library/nginx:latest")), _STORAGE),
)
UPLOAD = _fetch_action(
    "upload",
    _("Upload"),
    ApiCall("POST", "/nodes/{node}/storage/{storage}/upload"),
    title=_("Upload image"),
    fields=(_STORAGE,),
    dialog=Dialog(template="storage/_upload.html"),
    button=Button("upload"),
)
DELETE = Action(
    "remove",
    _("Delete"),
    ApiCall("DELETE", f"{CONTENT}/{{volume}}", fixed={"delay": "5"}),
    title=_("Delete image"),
    keys=("node", "storage", "volume"),
    dangerous=True,
    dialog=Dialog(intro=_("Guests created from this image are not affected.")),
    applies=lambda row: row["content"] in KINDS,
    guard=REMOVE_GUARD,
)
LIBRARY = TableView(
    "library",
    _("Images"),
    columns=(
        Column("file", _("Name"), "name"),
        Column("kind", _("Type"), "label"),
        Column("size", _("Size"), "size"),
        Column("where", _("Storage"), "name"),
        Column("made", _("Date"), "datetime"),
    ),
    rows=files,
    empty=EmptyState(
        "disc", _("No images"), _("Download or upload an ISO image, a cloud image or a container template.")
    ),
    actions=(DOWNLOAD, UPLOAD, PULL),
    row_actions=(DELETE,),
    choices=_choices,
    notes=Notes(_notes, _("This list is incomplete:")),
    sortable=True,
)
PAGE = TablePage("images", _("Images"), (LIBRARY,), reload_on="@storages")
