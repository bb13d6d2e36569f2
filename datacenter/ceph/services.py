"""The tables of monitors, managers and metadata servers."""

from __future__ import annotations

from dataclasses import replace
from functools import partial

from django.utils.translation import gettext_noop as _

from cluster.ceph.summary_types import ServiceRow
from datacenter.cells import status_cell
from datacenter.ceph import daemons
from datacenter.ceph.state import ON_NODE, Row, State, loaded
from datacenter.sheets.actions import MODIFY_CLUSTER, Action, ApiCall, Button
from datacenter.sheets.tables import Column, EmptyState, TableView

_KEYS = {"mon": "monid", "mgr": "id", "mds": "name"}  # the API's parameter for the daemon's name
_COLUMNS = (
    Column("service", _("Name"), "name"),
    Column("status", _("Status"), "template"),
    Column("host", _("Node"), "name"),
    Column("address", _("Address"), "name"),
    Column("version", _("Version")),
)


def monitors(state: State) -> TableView:
    table = _table(state, "mon", state.summary["monitors"], _("Monitors"), _("Create monitor"), _("Delete monitor"))
    return replace(table, intro=_("Ceph works while more than half of its monitors are in quorum."))


def managers(state: State) -> TableView:
    table = _table(state, "mgr", state.summary["managers"], _("Managers"), _("Create manager"), _("Delete manager"))
    return replace(table, empty=EmptyState("node", _("No managers")))


def metadata_servers(state: State) -> TableView:
    labels = _("Metadata servers"), _("Create metadata server"), _("Delete metadata server")
    table = _table(state, "mds", state.summary["metadata_servers"], *labels)
    return replace(table, empty=EmptyState("folder", _("No metadata servers"), _("Only CephFS needs them.")))


def _table(state: State, kind: str, found: list[ServiceRow], title: str, creating: str, deleting: str) -> TableView:
    key, hosts = _KEYS[kind], {each["host"] for each in found}
    path = f"{ON_NODE}/{kind}/{{{key}}}"
    create = Action(
        "create",
        creating,
        ApiCall("POST", path, convert=lambda params: params | {key: _name(kind, params["node"])}),
        (daemons.node_field(each for each in state.online if each not in hosts),),
        guard=MODIFY_CLUSTER,
        button=Button("plus"),
    )
    delete = Action(
        "delete",
        _("Delete"),
        ApiCall("DELETE", path),
        keys=("node", key),
        title=deleting,
        dangerous=True,
        guard=MODIFY_CLUSTER,
        check=partial(daemons.check_deletion, state, kind, key),
    )
    rows = loaded(_row(kind, each) for each in found)
    return TableView(kind, title, _COLUMNS, rows, actions=(create,), row_actions=(*daemons.controls(state), delete))


def _name(kind: str, node: str) -> str:
    """A metadata server's name must not start with a digit."""
    return f"m{node}" if kind == "mds" and node[:1].isdigit() else node


def _row(kind: str, found: ServiceRow) -> Row:
    name = f"{kind}.{found['name']}"
    keys = {"node": found["host"], "service": name, _KEYS[kind]: found["name"]}
    return {**found, **keys, "label": name, "status": status_cell(*_status(kind, found))}


def _status(kind: str, found: ServiceRow) -> tuple[str, str]:
    if kind == "mon":
        return ("good", _("In quorum")) if found["is_up"] else ("bad", _("Out of quorum"))
    if not found["is_up"]:
        return "bad", _("Stopped")
    if "standby" in found["state"]:
        return "plain", _("Standby")
    return ("good", _("Active")) if found["state"].endswith("active") else ("running", found["state"])
