"""The progress of the current operation, and the actions that retry or cancel it."""

from __future__ import annotations

import time

from django.utils.translation import gettext_noop as _

from datacenter.api.ceph.operations import OPERATION
from datacenter.ceph.state import ROOT_ONLY, Row, State, loaded, tab_url
from datacenter.sheets.actions import MODIFY_CLUSTER, Action, ApiCall, Dialog
from datacenter.sheets.context import bind_action
from datacenter.sheets.tables import TableView

FINISHED_SHOWN_S = 600
LEVELS = {
    "waiting": "plain",
    "running": "running",
    "failed": "bad",
    "canceling": "running",
    "canceled": "plain",
    "done": "good",
}
LABELS = {
    "waiting": _("Waiting"),
    "running": _("Running"),
    "failed": _("Failed"),
    "canceling": _("Canceling"),
    "canceled": _("Canceled"),
    "done": _("Completed"),
}


def table(state: State) -> TableView:
    """The key keeps an outdated dialog from canceling a later operation."""
    guard = MODIFY_CLUSTER if state.operation and state.operation["kind"] == "restart" else ROOT_ONLY
    retry = Action(
        "retry",
        _("Retry"),
        ApiCall("PUT", OPERATION, {"command": "retry"}),
        keys=("id",),
        applies=lambda row: row["state"] == "failed",
        immediate=True,
        guard=guard,
    )
    cancel = Action(
        "cancel",
        _("Cancel operation"),
        ApiCall("PUT", OPERATION, {"command": "cancel"}),
        keys=("id",),
        applies=lambda row: row["state"] in ("running", "failed"),
        dangerous=True,
        guard=guard,
        dialog=Dialog(template="ceph/_cancel.html"),
    )
    rows = [{**state.operation, "label": "Ceph"}] if state.operation else []
    return TableView("operation", "", (), loaded(rows), row_actions=(retry, cancel))


def context(state: State) -> Row:
    found = state.operation
    if found is None or (not state.is_busy and time.time() - found["changed"] > FINISHED_SHOWN_S):
        return {}
    return {
        "operation": found,
        "is_busy": state.is_busy,
        "levels": LEVELS,
        "labels": LABELS,
        "actions": [bind_action(each, state.privs, found) for each in table(state).row_actions if each.applies(found)],
        "address": tab_url("operation"),
    }
