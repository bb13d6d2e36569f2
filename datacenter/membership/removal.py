"""Remove a node, leave the cluster, and undo a removal or a join. Each dialog shows the daemon's plan first."""

from __future__ import annotations

import contextlib
from dataclasses import replace
from typing import Any

from django.http import HttpResponse
from django.utils.translation import gettext
from django.utils.translation import gettext_noop as _
from django.views.decorators.http import require_GET, require_http_methods, require_POST

from cluster.control.membership_requests import (
    FormerStores,
    LeaveCluster,
    Plan,
    PlanEvacuation,
    Preview,
    RemovalPlan,
    RemovalPreview,
    RemoveNode,
    UndoJoin,
    UndoRemoval,
)
from cluster.errors import QuireError
from datacenter import gateway
from datacenter.api.permission import ROOT
from datacenter.membership import dialogs
from datacenter.pages import fragment, load_snapshot, needs
from datacenter.session.page import page
from datacenter.sheets.actions import Action
from datacenter.sheets.fields import Field, Values

TIMEOUT_S = 60.0
FORCE = Field(
    "force",
    _("Leave without updating the cluster"),
    "check",
    hint=_("Use this only if the other nodes are permanently lost, or remove this node from them as well."),
)
EVACUATE = Field("evacuate", _("Migrate guests and replication jobs to other nodes first"), "check")
RETIRE_CEPH = Field(
    "retire-ceph",
    _("Retire the node from Ceph first"),
    "check",
    hint=_("Its OSDs are destroyed, which cannot be undone. An offline node counts as permanently lost."),
)
EVEN_IF_ALIVE = Field("even-if-alive", _("Leave even if another node is alive"), "check")


@require_http_methods(["GET", "POST"])
@page
@needs(ROOT)
async def remove(request: Any, name: str) -> HttpResponse:
    if request.method == "GET":
        plan = await gateway.call(RemovalPlan(node=name))
        blocked = bool(plan.obstacle) and not plan.declarable
        options = [*_lost_fields(name)] if plan.declarable else [EVACUATE]
        options += [replace(RETIRE_CEPH, value=plan.online)] if plan.ceph else []
        action = _removal_form(name, *options, blocked=blocked)
        return await dialogs.show_form(request, action, plan=plan, blocked=blocked, evacuate=plan.online)

    async def removal(values: Values) -> RemoveNode:
        dialogs.check_confirmation(values, name)
        gone = values["gone"] == "1"
        if values["declarable"] == "1" and not gone:
            raise dialogs.invalid("gone", gettext("Confirm that the node is permanently lost, or start it instead."))
        return RemoveNode(
            node=name,
            task=True,
            gone=gone,
            evacuate=values["evacuate"] == "1",
            retire_ceph=values["retire-ceph"] == "1",
            user=request.quire_user.username,
        )

    return await dialogs.start_task(request, _removal_form(name, *_lost_fields(name), EVACUATE, RETIRE_CEPH), removal)


def _lost_fields(name: str) -> tuple[Field, ...]:
    return (
        Field("declarable", "", "hidden", value="1"),
        Field("gone", gettext("{name} and its disks are permanently lost").format(name=name), "check"),
    )


def _removal_form(name: str, *options: Field, blocked: bool = False) -> Action:
    fields = () if blocked else (*options, dialogs.confirmation(name))
    title = gettext("Remove {name}").format(name=name)
    return dialogs.form("membership/_remove.html", title, _("Remove"), *fields, dangerous=True)


@require_http_methods(["GET", "POST"])
@page
@needs(ROOT)
async def leave(request: Any) -> HttpResponse:
    local, user = (await load_snapshot()).cluster.local_node, request.quire_user.username
    if request.method == "GET":
        plan, separation = await _leave_plans(local, user)
        if plan and plan.ceph:
            return await _refusal(request, _("Leave cluster"), _("Leave"), plan.ceph)
        options = [FORCE] if separation else [EVACUATE] if plan else []
        options += [EVEN_IF_ALIVE] if separation and separation.obstacle else []
        action = _leave_form(local, *options)
        return await dialogs.show_form(request, action, name=local, plan=plan, separation=separation, evacuate=True)

    async def leaving(values: Values) -> LeaveCluster:
        dialogs.check_confirmation(values, local)
        return LeaveCluster(
            force=values["force"] == "1",
            even_if_alive=values["even-if-alive"] == "1",
            evacuate=values["evacuate"] == "1",
            user=user,
        )

    return await dialogs.start_task(request, _leave_form(local, FORCE, EVEN_IF_ALIVE, EVACUATE), leaving)


async def _refusal(request: Any, title: str, submit: str, reason: str) -> HttpResponse:
    action = dialogs.form("membership/_refusal.html", title, submit, dangerous=True)
    return await dialogs.show_form(request, action, reason=reason, blocked=True)


def _leave_form(name: str, *options: Field) -> Action:
    fields = (*options, dialogs.confirmation(name))
    return dialogs.form("membership/_leave.html", _("Leave cluster"), _("Leave"), *fields, dangerous=True)


async def _leave_plans(local: str, user: str) -> tuple[RemovalPreview | None, Preview | None]:
    """The plan of a regular leave, and that of a forced one if the regular one is blocked. A node that has already
    been removed has neither."""
    try:
        plan = await gateway.call(RemovalPlan(node=local))
    except QuireError:
        return None, None
    if not plan.obstacle:
        return plan, None
    return plan, await gateway.call(Plan(LeaveCluster(force=True, user=user), user), timeout_s=TIMEOUT_S)


@require_GET
@page
@needs(ROOT)
async def evacuation(request: Any, name: str) -> HttpResponse:
    """The part of the plan that comes from the node itself, and so loads separately."""
    wanted = PlanEvacuation(name, "evacuate" in request.GET, request.quire_user.username, "retire-ceph" in request.GET)
    try:
        plan = await gateway.call(wanted, timeout_s=TIMEOUT_S)
    except QuireError as error:
        return fragment(request, "nodes/_maintenance_plan.html", problem=error.message)
    return fragment(request, "membership/_evacuation.html", plan=plan, node=name)


@require_POST
@page
@needs(ROOT)
async def undo(request: Any, name: str) -> HttpResponse:
    """Returns a notice with the result. The list of former nodes is updated by push."""
    try:
        undone = await gateway.call(UndoRemoval(node=name, user=request.quire_user.username), timeout_s=TIMEOUT_S)
    except QuireError as error:
        return fragment(request, "membership/_undo_result.html", problem=error.message)
    return fragment(request, "membership/_undo_result.html", name=name, warnings=undone["warnings"])


@require_http_methods(["GET", "POST"])
@page
@needs(ROOT)
async def undo_join(request: Any) -> HttpResponse:
    local = (await load_snapshot()).cluster.local_node
    if request.method == "GET":
        joined = (await gateway.call(FormerStores()))["joined"]
        with contextlib.suppress(QuireError):  # the node was removed
            if joined and (reason := (await gateway.call(RemovalPlan(node=local))).ceph):
                return await _refusal(request, _("Undo join"), _("Undo join"), reason)
        action = _undo_join_form(*((FORCE, dialogs.confirmation(local)) if joined else ()))
        return await dialogs.show_form(request, action, name=local, joined=joined, blocked=not joined)

    async def undoing(values: Values) -> UndoJoin:
        dialogs.check_confirmation(values, local)
        return UndoJoin(force=values["force"] == "1", user=request.quire_user.username)

    return await dialogs.start_task(request, _undo_join_form(FORCE, dialogs.confirmation(local)), undoing)


def _undo_join_form(*fields: Field) -> Action:
    return dialogs.form("membership/_undo_join.html", _("Undo join"), _("Undo join"), *fields, dangerous=True)
