"""The table of storages, and the dialogs that add, edit and remove one."""

from __future__ import annotations

from functools import partial
from typing import Any

from django.utils.translation import gettext_noop as _

from cluster import codec
from datacenter.api import internal_call
from datacenter.backups.fields import KEEP, retention_fields, retention_values, with_retention
from datacenter.sheets.own import Own
from datacenter.sheets.sheet import Act, Choices, Column, Field, Sheet, Values
from datacenter.storage.usage import places, usage

WHY = _("Requires Datastore.Allocate on /storage.")
LOCAL = "local"
_ONE = "/storage/{storage}"
KINDS = {"dir": _("Directory"), "nfs": "NFS"}
CONTENT: Choices = (
    ("images", _("VM disks")),
    ("rootdir", _("Container volumes")),
    ("iso", _("ISO images")),
    ("vztmpl", _("Container templates")),
    ("backup", _("Backups")),
    ("import", _("Cloud images")),
    ("snippets", _("Snippets")),
)

_NAME = Field("storage", _("Name"), hint=_("Letters, digits, dots and hyphens."), required=True)
_CONTENT = Field("content", _("Content"), "several", choices=CONTENT, value="images,rootdir")
_NODES = Field("nodes", _("Nodes"), "several", _("Select none to use the storage on all nodes."), choices="nodes")
_DISABLE = Field("disable", _("Disabled"), "check", advanced=True)
_SHARED = Field("shared", _("Shared"), "check", _("All nodes mount the same file system at this path."))
_MOUNTED = Field(
    "is_mountpoint",
    _("Require mount point"),
    "check",
    _("Keeps the storage offline while nothing is mounted, so that it cannot fill the root disk."),
)
_OPTIONS = Field("options", _("Mount options"), hint=_("Example: vers=4.2"), optional=True, advanced=True)
_RETENTION = retention_fields(advanced=True)
_FIXED = {
    "dir": (Field("path", _("Directory"), hint=_("An absolute path, the same on every node.")),),
    "nfs": (
        Field("server", _("Server"), hint=_("Host name or IP address."), beside=True),
        Field("export", _("Export"), hint=_("Example: /srv/nfs"), beside=True),
    ),
}
_FIELDS = {
    "dir": (_CONTENT, _NODES, _SHARED, _MOUNTED, _DISABLE, *_RETENTION),
    "nfs": (_CONTENT, _NODES, _OPTIONS, _DISABLE, *_RETENTION),
    LOCAL: (_CONTENT, _DISABLE, *_RETENTION),
}


async def storages(request: Any) -> list[dict[str, Any]]:
    """With how full each is, and where it is missing."""
    resources = await internal_call.ask(request, "GET", "/cluster/resources", {"type": "storage"})
    by_name: dict[str, list[dict[str, Any]]] = {}
    for row in codec.to_builtins(resources):
        by_name.setdefault(row["storage"], []).append(row)
    found = await internal_call.ask(request, "GET", "/storage")
    return [_row(each, by_name.get(each["storage"], [])) for each in found]


def content_cell(content: str) -> dict[str, Any]:
    labels = [label for name, label in CONTENT if name in content.split(",")]
    return {
        "template": "storage/_content.html",
        "labels": [_("All content types")] if len(labels) == len(CONTENT) else labels,
    }


def _row(storage: dict[str, Any], states: list[dict[str, Any]]) -> dict[str, Any]:
    path = f"{storage['server']}:{storage['export']}" if storage["type"] == "nfs" else storage.get("path", "")
    return {
        **storage,
        **retention_values(storage.get("prune-backups", "")),
        "uses": content_cell(storage.get("content", "")),
        "kind": {"template": "storage/_type.html", "label": KINDS.get(storage["type"], storage["type"]), "path": path},
        "use": usage(states, shared=bool(storage.get("shared"))),
        "places": places(states),
    }


async def _nodes(request: Any) -> dict[str, Choices]:
    return {"nodes": tuple((each["node"], each["node"]) for each in await internal_call.ask(request, "GET", "/nodes"))}


def _may(own: Own, _row: Values) -> bool:
    return own.holds("Datastore.Allocate", "/storage")


def _given(values: dict[str, Any]) -> dict[str, Any]:
    """Omits empty and disabled settings. An empty content list is spelled "none"."""
    values = {**with_retention(values), "content": values.get("content") or "none"}
    return {key: value for key, value in values.items() if value not in ("", "0")}


def _changed(kind: str, values: dict[str, Any]) -> dict[str, Any]:
    """Deletes the settings that were cleared in this dialog."""
    kept = _given(values)
    names = ("prune-backups", *(field.name for field in _FIELDS[kind] if field.name not in (*KEEP, "keep-all")))
    return {**kept, "delete": ",".join(name for name in names if name not in kept)}


_storage_act = partial(Act, may=_may, why=WHY)


def _add(kind: str, title: str, lead: str = "") -> Act:
    return _storage_act(
        f"add-{kind}",
        KINDS[kind],
        title,
        "POST",
        "/storage",
        fields=(_NAME, *_FIXED[kind], *_FIELDS[kind]),
        lead=lead,
        fixed={"type": kind},
        menu=_("Add storage"),
        submit=_("Add"),
        given=_given,
    )


def _edit(kind: str) -> Act:
    return _storage_act(
        f"edit-{kind}",
        _("Edit"),
        _("Edit storage"),
        "PUT",
        _ONE,
        fields=(*_FIELDS[kind], Field("digest", "", "hidden")),
        keys=("storage",),
        given=partial(_changed, kind),
        applies=lambda row: kind == (LOCAL if row["storage"] == LOCAL else row["type"]),
    )


REMOVE = _storage_act(
    "remove",
    _("Remove"),
    _("Remove storage"),
    "DELETE",
    _ONE,
    keys=("storage",),
    dangerous=True,
    lead=_("The data on the storage is kept. Its permissions and pool memberships are removed."),
    applies=lambda row: row["storage"] != LOCAL,
)
STORAGES = Sheet(
    "storages",
    _("Storage"),
    "storage",
    columns=(
        Column("storage", _("Name"), "name"),
        Column("kind", _("Type"), "drawn"),
        Column("use", _("Usage"), "usage"),
        Column("places", _("Nodes"), "places"),
        Column("uses", _("Content"), "drawn"),
    ),
    rows=storages,
    empty=(_("No storage"), _("Add a directory or an NFS share.")),
    acts=(
        _add("dir", _("Add directory storage")),
        _add(
            "nfs",
            _("Add NFS storage"),
            _("Mount the share at /mnt/pve/NAME on every node, with an entry in /etc/fstab."),
        ),
    ),
    of_row=(*map(_edit, _FIELDS), REMOVE),
    choices=_nodes,
)
