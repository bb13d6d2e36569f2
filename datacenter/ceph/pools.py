"""The tables of pools and file systems."""

from __future__ import annotations

from dataclasses import replace
from functools import partial
from typing import Any

from django.utils.translation import gettext
from django.utils.translation import gettext_noop as _

from cluster.ceph.summary_types import PoolRow
from cluster.control.preview_requests import Consequence
from cluster.errors import wrong_field
from datacenter.cells import status_cell
from datacenter.ceph.state import ON_NODE, Row, State, loaded, read
from datacenter.sheets.actions import MODIFY_CLUSTER, Action, ApiCall, Button, Dialog
from datacenter.sheets.fields import ADVANCED, INLINE, Field, Values
from datacenter.sheets.tables import Column, EmptyState, TableView

_POOL, _FS = f"{ON_NODE}/pool/{{name}}", f"{ON_NODE}/fs/{{name}}"
_NAME = Field("name", _("Name"), required=True)
_CONFIRM = Field("confirm", _("Confirm the name"))
_MODES = (("on", _("On")), ("warn", _("Warn only")), ("off", _("Off")))
_PGS = Field("pg_num", _("PGs"), "number", value="32", required=True, layout=ADVANCED)
_SETTINGS = (
    Field("size", _("Replicas"), "number", value="3", required=True, layout=INLINE),
    Field("min_size", _("Minimum replicas"), "number", value="2", required=True, layout=INLINE),
    Field("crush_rule", _("CRUSH rule"), "choice", choices="rules", optional=True, layout=ADVANCED),
    Field("pg_autoscale_mode", _("PG autoscaler"), "choice", choices=_MODES, layout=ADVANCED),
    _PGS,
    Field(
        "pg_num_min", _("Minimum PGs"), "number", _("For the autoscaler; 0 for none."), optional=True, layout=ADVANCED
    ),
)


def pools(state: State) -> TableView:
    create = Action(
        "create",
        _("Create pool"),
        ApiCall("POST", f"{ON_NODE}/pool", state.via),
        (_NAME, *_SETTINGS, _add_storage(state, "add_storages")),
        guard=MODIFY_CLUSTER,
        button=Button("plus"),
        dialog=Dialog(load=partial(_settings, state)),
        check=partial(_preview, state, is_new=True),
    )
    call = ApiCall("PUT", _POOL, state.via)
    edit = replace(create, name="edit", label=_("Edit"), title=_("Edit pool"), call=call, fields=_SETTINGS)
    edit = replace(edit, check=partial(_preview, state, is_new=False))
    delete = _deletion(state, _POOL, _("Delete pool"), Field("remove_storages", _("Remove its storages"), "check"))
    return TableView(
        "pools",
        _("Pools"),
        (
            Column("name", _("Name"), "name"),
            Column("application", _("Application"), "name"),
            Column("type", _("Type"), "label"),
            Column("replicas", _("Size / minimum")),
            Column("pg_num", _("PGs")),
            Column("usage", _("Usage"), "template"),
        ),
        loaded(map(_pool_row, state.summary["pools"])),
        EmptyState("storage", _("No pools")),
        (create,),
        (replace(edit, keys=("name",)), replace(delete, applies=lambda row: not row["application"].startswith("mgr"))),
    )


def file_systems(state: State) -> TableView:
    create = Action(
        "create",
        _("Create CephFS"),
        ApiCall("POST", _FS, state.via),
        (replace(_NAME, value="cephfs"), _add_storage(state, "add-storage"), _PGS),
        guard=MODIFY_CLUSTER,
        button=Button("plus"),
        dialog=Dialog(_("CephFS needs a standby metadata server, which you can create under Services.")),
    )
    delete = _deletion(
        state,
        _FS,
        _("Delete CephFS"),
        Field("remove-storages", _("Remove its storages"), "check"),
        Field("remove-pools", _("Delete its pools"), "check"),
    )
    statuses = {True: status_cell("good", _("Active")), False: status_cell("bad", _("Unavailable"))}
    return TableView(
        "fs",
        _("File systems"),
        (
            Column("name", _("Name"), "name"),
            Column("status", _("Status"), "template"),
            Column("data", _("Data pools"), "name"),
            Column("metadata_pool", _("Metadata pool"), "name"),
        ),
        loaded(
            {**each, "status": statuses[each["is_active"]], "data": ", ".join(each["data_pools"])}
            for each in state.summary["file_systems"]
        ),
        EmptyState("folder", _("No CephFS"), _("A shared file system for ISO images and container templates.")),
        (create,),
        (delete,),
    )


def _pool_row(pool: PoolRow) -> Row:
    stored = pool["stored"] or 0
    total = stored + (pool["available"] or 0)
    return {
        **pool,
        "application": ", ".join(pool["applications"]),
        "type": _("Erasure-coded") if pool["is_erasure"] else _("Replicated"),
        "replicas": f"{pool['size']} / {pool['min_size']}",
        "usage": {"template": "ceph/_usage.html", "used": stored, "total": total, "share": stored / (total or 1)},
    }


def _add_storage(state: State, name: str) -> Field:
    return Field(name, _("Add as storage"), "check", value=state.privs.holds("Datastore.Allocate", "/storage"))


def _deletion(state: State, path: str, title: str, *options: Field) -> Action:
    call = ApiCall("DELETE", path, state.via, _confirmed)
    fields = (_CONFIRM, *options)
    return Action("delete", _("Delete"), call, fields, ("name",), title, dangerous=True, guard=MODIFY_CLUSTER)


def _confirmed(params: Row) -> Row:
    if params.pop("confirm") != params["name"]:
        raise wrong_field("confirm", gettext("Type {name} to confirm.").format(name=params["name"]))
    return params


async def _settings(state: State, request: Any, row: Values) -> Values:
    current = await read(request, state, "pool/{name}/status", name=row["name"]) if row else {}
    return {**current, "rules": [(each["name"], each["name"]) for each in await read(request, state, "rules")]}


async def _preview(state: State, request: Any, params: Row, *, is_new: bool) -> list[Consequence]:
    given = {key: params[key] for key in ("size", "min_size", "crush_rule") if key in params}
    found: list[Consequence] = await read(
        request, state, "pool/{name}/preview", name=params["name"], new=str(int(is_new)), **given
    )
    return found
