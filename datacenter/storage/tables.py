"""The table of storages, and the dialogs that add, edit and remove one."""

from __future__ import annotations

from dataclasses import replace
from functools import partial
from typing import Any

from django.utils.translation import gettext
from django.utils.translation import gettext_noop as _

from cluster import codec
from cluster.control.preview_requests import Consequence, PreviewStorage
from cluster.errors import wrong_field
from cluster.storage.kinds import KINDS
from datacenter import gateway
from datacenter.api import internal_call
from datacenter.backups.fields import KEEP, retention_fields, retention_values, with_retention
from datacenter.ceph import tips
from datacenter.sheets.actions import Action, ApiCall, Button, Dialog, Guard
from datacenter.sheets.fields import ADVANCED, Choices, Field, Values
from datacenter.sheets.page import TablePage
from datacenter.sheets.tables import Column, EmptyState, TableView
from datacenter.storage.types import LABELS, RESTIC, TYPES, api_type, features, location, type_of
from datacenter.storage.usage import places, usage

DENIED = _("Requires Datastore.Allocate on /storage.")
GUARD = Guard(lambda privs, row: privs.holds("Datastore.Allocate", "/storage"), DENIED)
ROOT_ONLY = Guard(lambda privs, row: privs.is_root, _("Only root@pam can add a restic storage."))
LOCAL = "local"
_ONE = "/storage/{storage}"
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
_CONTENT = Field("content", _("Content"), "multiple", choices=CONTENT, value="images,rootdir")
_NODES = Field("nodes", _("Nodes"), "multiple", _("Select none to use the storage on all nodes."), choices="nodes")
_DISABLE = Field("disable", _("Disabled"), "check", layout=ADVANCED)
_SECRETS = ("password", "keyring", "secret-key")


def _editable(kind: str) -> tuple[Field, ...]:
    if kind == LOCAL:
        return (_CONTENT, _DISABLE, *retention_fields(advanced=True))
    can, spec = KINDS[api_type(kind)], TYPES[kind]
    content = replace(_CONTENT, choices=tuple(each for each in CONTENT if each[0] in can.content), value=spec.content)
    content = replace(content, layout=ADVANCED) if kind == RESTIC else content
    return (content, _NODES, *spec.editable, _DISABLE, *(() if can.is_pool else retention_fields(advanced=True)))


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
    label, path = LABELS.get(type_of(storage), storage["type"]), location(storage)
    node = min(states, key=lambda each: each["status"] != "available")["node"] if states else ""
    return {
        "sparse": 0,  # its field is preselected only for a new storage
        **storage,
        **retention_values(storage.get("prune-backups", "")),
        "link": {"template": "storage/_name.html", "name": storage["storage"], "node": node},
        "uses": content_cell(storage.get("content", "")),
        "kind": {"template": "storage/_type.html", "label": label, "path": path},
        "use": usage(states, shared=bool(storage.get("shared"))),
        "places": places(states),
    }


async def _nodes(request: Any) -> dict[str, Choices]:
    nodes = await internal_call.ask(request, "GET", "/nodes")
    return {"nodes": tuple((each["node"], each["node"]) for each in nodes if "witness" not in each)}


def _given(values: dict[str, Any]) -> dict[str, Any]:
    """Omits empty and disabled settings. An empty content list is spelled "none"."""
    values = {**with_retention(values), "content": values.get("content") or "none"}
    return {key: value for key, value in values.items() if value not in ("", "0") or (value and key in _SECRETS)}


def new_storage(values: dict[str, Any]) -> dict[str, Any]:
    """The parameters of the Add dialog's input. One field names both the volume group and its thin pool."""
    if "again" in values and values.pop("again") != values["password"]:
        raise wrong_field("again", gettext("Passwords do not match"))
    if values["type"] == "lvmthin":
        group, _slash, pool = values["thinpool"].removeprefix("/dev/").rpartition("/")
        if not group:
            raise wrong_field("thinpool", gettext("Enter the volume group and the pool, like pve/data."))
        values |= {"vgname": group, "thinpool": pool}
    return _given(values)


def _changed(kind: str, values: dict[str, Any]) -> dict[str, Any]:
    """Deletes the settings that were cleared in this dialog."""
    kept = _given(values)
    names = ["prune-backups" if name in (*KEEP, "keep-all") else name for name in values if name not in _SECRETS]
    names = [name for name in dict.fromkeys(names) if name != "digest"]
    if kind == "cifs" and "username" not in kept:
        names.append("password")
    return {**kept, "delete": ",".join(name for name in names if name not in kept)}


async def _check_edit(request: Any, values: dict[str, Any]) -> list[Consequence]:
    changes = dict.fromkeys(values["delete"].split(","), "") | values
    relevant = {key: changes[key] for key in ("content", "nodes", "shared", "disable") if key in changes}
    return await gateway.call(PreviewStorage(values["storage"], relevant, request.quire_user.username))


async def _check_removal(request: Any, values: dict[str, Any]) -> list[Consequence]:
    return await gateway.call(PreviewStorage(values["storage"], None, request.quire_user.username))


_storage_action = partial(Action, guard=GUARD)


def _add(kind: str) -> Action:
    spec = TYPES[kind]
    located = (*spec.connection, *spec.fixed) if kind in ("rbd", "cephfs") else (*spec.fixed, *spec.connection)

    async def fill(_request: Any, _values: Values) -> Values:
        return {"features": features(kind), "kind": kind, "scanned": spec.scanned}

    return _storage_action(
        f"add-{kind}",
        spec.label,
        ApiCall("POST", "/storage", fixed={"type": api_type(kind)}, convert=new_storage),
        title=spec.title,
        fields=(_NAME, *located, *_editable(kind)),
        dialog=Dialog(intro=spec.intro, submit=_("Add"), load=fill, template="storage/_add.html"),
        button=Button(menu=_("Add storage")),
        guard=ROOT_ONLY if kind == RESTIC else GUARD,
    )


def _edit(kind: str) -> Action:
    connection = TYPES[kind].connection if kind != LOCAL else ()
    connection = tuple(
        replace(each, placeholder=_("Unchanged")) if each.name in _SECRETS else each for each in connection
    )
    return _storage_action(
        f"edit-{kind}",
        _("Edit"),
        ApiCall("PUT", _ONE, convert=partial(_changed, kind)),
        title=_("Edit storage"),
        fields=(*connection, *_editable(kind), Field("digest", "", "hidden")),
        keys=("storage",),
        applies=lambda row: kind == (LOCAL if row["storage"] == LOCAL else type_of(row)),
        check=_check_edit,
    )


REMOVE = _storage_action(
    "remove",
    _("Remove"),
    ApiCall("DELETE", _ONE),
    title=_("Remove storage"),
    keys=("storage",),
    dangerous=True,
    dialog=Dialog(intro=_("The data on the storage is kept. Its permissions and pool memberships are removed.")),
    applies=lambda row: row["storage"] != LOCAL,
    check=_check_removal,
)
STORAGES = TableView(
    "storages",
    _("Storage"),
    columns=(
        Column("link", _("Name"), "template"),
        Column("kind", _("Type"), "template"),
        Column("use", _("Usage"), "usage"),
        Column("places", _("Nodes"), "places"),
        Column("uses", _("Content"), "template"),
    ),
    rows=storages,
    empty=EmptyState("storage", _("No storage"), _("Add a directory, a network share or a pool.")),
    actions=tuple(map(_add, TYPES)),
    row_actions=(*map(_edit, (*TYPES, LOCAL)), REMOVE),
    choices=_nodes,
    tip=tips.STORAGE,
)
PAGE = TablePage("storage", _("Storage"), (STORAGES,), reload_on="@storages")
