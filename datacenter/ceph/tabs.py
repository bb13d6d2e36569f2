"""The tabs of the Ceph section, each as the fragments that the page includes and that live updates replace."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace
from typing import Any

from django.utils.translation import gettext_noop as _

from datacenter.ceph import changes, daemons, flags, operation, osds, overview, pools, services
from datacenter.ceph.state import Row, State, loaded, tab_url
from datacenter.ceph.urls import TABS
from datacenter.sheets.actions import Action, Guard
from datacenter.sheets.context import bind_action, bind_table
from datacenter.sheets.tables import EmptyState, TableView

EXPANDED_OSDS_MAX = 24  # in a larger tree, only the hosts with a problem start expanded
_TABLES_OF = {"services": ("mon", "mgr", "mds"), "pools": ("pools", "fs"), "configuration": ("flags",)}
_BUSY = Guard(lambda privs, row: False, _("Another Ceph operation has not finished."))
_LOCKED_OUT = Guard(lambda privs, row: False, _("Manage Ceph from a member of the cluster."))


def _management(state: State) -> tuple[Action, ...]:
    operations = (changes.ADD_DISKS, changes.ADD_NODE, changes.retire_node(state), daemons.ROLLING_RESTART)
    guard = _LOCKED_OUT if state.is_locked_out else _BUSY if state.is_busy else None
    return *(replace(each, guard=guard) if guard else each for each in operations), daemons.start_all(state)


TABLES: dict[str, Callable[[State], TableView]] = {
    "cluster": lambda state: TableView("cluster", "", (), loaded(()), actions=(changes.DEPLOY, *_management(state))),
    "operation": operation.table,
    "osds": osds.table,
    "mon": services.monitors,
    "mgr": services.managers,
    "mds": services.metadata_servers,
    "pools": pools.pools,
    "fs": pools.file_systems,
    "flags": flags.table,
}


def available(state: State) -> list[str]:
    if state.summary["state"] == "none":
        return []
    reads_log = state.privs.holds("Sys.Syslog", f"/nodes/{state.via['node']}")
    is_shown = {"configuration": state.is_managed, "log": state.is_managed and reads_log}
    return [name for name in TABS if is_shown.get(name, True)]


async def fragments(request: Any, state: State, tab: str) -> dict[str, Row]:
    """The `part` of each template ceph/_NAME.html, in the page's order. An empty one is hidden."""
    found = {
        "heading": _heading(state, tab),
        "operation": operation.context(state),
        "welcome": _welcome(state),
        "health": overview.health(state) if tab == "overview" or not state.is_responding else {},
    }
    if tab == "overview":
        return found | overview.fragments(state)
    if tab == "osds":
        is_small = len(state.summary["osds"]) <= EXPANDED_OSDS_MAX
        tree = {"hosts": osds.tree(state), "is_small": is_small, "is_managed": state.is_managed}
        return found | {"osds": tree if state.is_responding else {}}
    tables = [TABLES[name](state) for name in _TABLES_OF.get(tab, ()) if state.is_responding]
    if not state.is_managed:  # an empty table is hidden, because the storage's key may not be allowed to list it
        tables = [replace(each, actions=(), row_actions=(), empty=EmptyState()) for each in tables]
    bound = [await bind_table(request, each, state.privs, tab_url(each.name)) for each in tables]
    return found | {"tables": {"tables": bound}}


def _heading(state: State, tab: str) -> Row:
    summary = state.summary
    may_deploy = bool(summary["storage"]) and not summary["is_deployed"] and not state.is_busy
    actions = _management(state) if state.is_managed else (changes.DEPLOY,) if may_deploy else ()
    storages = [""] * summary["is_deployed"] + summary["storages"]
    return {
        "state": summary["state"],
        "status": None if state.is_deploying else overview.STATES.get(summary["state"]),
        "storage": summary["storage"],
        "clusters": [(each, tab_url("overview", storage=each)) for each in storages],
        "tabs": [(TABS[name], state.url(name), name == tab) for name in available(state)],
        "actions": [bind_action(each, state.privs, {}) for each in actions],
        "address": tab_url("cluster"),
    }


def _welcome(state: State) -> Row:
    if state.summary["state"] != "none" or state.is_busy:
        return {}
    return {
        "deploy": bind_action(changes.DEPLOY, state.privs, {}),
        "address": tab_url("cluster"),
        "nodes": len(state.cluster.nodes),
        "may_connect": state.privs.holds("Datastore.Allocate", "/storage"),
    }
