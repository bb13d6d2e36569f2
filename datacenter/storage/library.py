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
from datacenter.pages import load_picture
from datacenter.sheets.own import Own
from datacenter.sheets.sheet import Act, Choices, Column, Field, Sheet, Values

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


async def _notes(request: Any, _own: Own) -> list[str]:
    is_simulated = (await load_picture()).cluster.engine == "simulated"  # its other nodes have no API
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
        "size": volume["used"] or volume["size"],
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


def _may_fetch(own: Own, _row: Values) -> bool:
    return own.somewhere("Datastore.AllocateTemplate", "/storage")


def _may_remove(own: Own, row: Values) -> bool:
    return own.holds("Datastore.Allocate", f"/storage/{row['storage']}")


WHY = _("Requires Datastore.AllocateTemplate on a storage.")
_STORAGE = Field("place", _("Storage"), "choice", choices="places")
_fetch_act = partial(Act, may=_may_fetch, why=WHY)
DOWNLOAD = _fetch_act(
    "fetch",
    _("Download from URL"),
    _("Download from URL"),
    "POST",
    "/nodes/{node}/storage/{storage}/download-url",
    fields=(
        Field("url", _("URL"), hint=_("A cloud image (.qcow2, .img), an ISO image, an OVA or a container template.")),
        Field("checksum", _("Checksum"), optional=True, hint=_("Optional. MD5, SHA-1 or SHA-2.")),
        _STORAGE,
    ),
    given=_wanted,
    submit=_("Download"),
    icon="download",
)
PULL = _fetch_act(
    "pull",
    _("Pull OCI image"),
    _("Pull OCI image"),
    "POST",
    "/nodes/{node}/storage/{storage}/oci-registry-pull",
    fields=(Field("reference", _("Image reference"), hint=_("Example: docker.io/library/nginx:latest")), _STORAGE),
    given=_pulled,
)
UPLOAD = _fetch_act(
    "upload",
    _("Upload"),
    _("Upload image"),
    "POST",
    "/nodes/{node}/storage/{storage}/upload",
    fields=(_STORAGE,),
    template="storage/_upload.html",
    icon="upload",
)
DELETE = Act(
    "remove",
    _("Delete"),
    _("Delete image"),
    "DELETE",
    f"{CONTENT}/{{volume}}",
    keys=("node", "storage", "volume"),
    dangerous=True,
    fixed={"delay": "5"},
    lead=_("Guests created from this image are not affected."),
    applies=lambda row: row["content"] in KINDS,
    may=_may_remove,
    why=_("Requires Datastore.Allocate on the storage."),
)
LIBRARY = Sheet(
    "library",
    _("Images"),
    "disc",
    columns=(
        Column("file", _("Name"), "name"),
        Column("kind", _("Type"), "words"),
        Column("size", _("Size"), "size"),
        Column("where", _("Storage"), "name"),
        Column("made", _("Date"), "moment"),
    ),
    rows=files,
    empty=(_("No images"), _("Download or upload an ISO image, a cloud image or a container template.")),
    acts=(DOWNLOAD, UPLOAD, PULL),
    of_row=(DELETE,),
    choices=_choices,
    notes=_notes,
    noted=_("This list is incomplete:"),
    sortable=True,
)
