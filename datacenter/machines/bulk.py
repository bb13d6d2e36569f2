"""Bulk actions on the guests selected in a list. A guest that fails is named with the reason and holds up no other."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, replace
from functools import partial
from typing import Any

from django.http import HttpResponse
from django.utils.translation import gettext
from django.utils.translation import gettext_noop as _
from django.views.decorators.http import require_http_methods

from cluster.errors import Conflict, NotFound, QuireError
from datacenter.api import internal_call
from datacenter.backups.fields import storage_choices
from datacenter.machines import actions, bulk_migration, dialogs, listed, migration, power
from datacenter.machines.containers import of_container
from datacenter.machines.lifecycle import DELETE
from datacenter.machines.listed import tags_of
from datacenter.pages import fragment
from datacenter.session.page import page
from datacenter.sheets import forms, views
from datacenter.sheets.actions import Action, ApiCall, Button
from datacenter.sheets.fields import ADVANCED, Field, Values

CONCURRENCY = 8
NAMED_MAX = 12  # guests that the dialog lists by name
SELECTION_CHARS_MAX = 65536


@dataclass(frozen=True, slots=True)
class BulkAction:
    """One API call per guest, whose parameters `params` derives from the form. If `per_node` names the API's parameter
    for a list of guests, there is one call per node instead, and the node works through the list."""

    action: Action
    params: Callable[[Values, dict[str, Any]], dict[str, Any]] = lambda row, values: values
    per_node: str = ""


def _tags(tags: Iterable[str]) -> dict[str, Any]:
    return {"tags": ";".join(dict.fromkeys(tags))} if tags else {"delete": "tags"}


def _tagging(name: str, label: str) -> Action:
    return dialogs.action(
        name,
        label,
        ApiCall("PUT", "/config"),
        (Field("tags", _("Tags"), hint=_("Separate tags with spaces or semicolons."), required=True),),
        button=Button("tag"),
        guard=dialogs.on_guest("VM.Config.Options"),
        applies=lambda row: row["status"] not in ("", "unknown"),
    )


def _common_node(rows: Iterable[Values]) -> str:
    nodes = {row["node"] for row in rows}
    return nodes.pop() if len(nodes) == 1 else ""


async def _migration_targets(request: Any, values: Values) -> Values:
    return await migration.targets(request, {"node": _common_node(values["guests"])})


async def _backup_storages(request: Any, values: Values) -> Values:
    return {"targets": await storage_choices(request, "backup", _common_node(values["guests"]))}


MIGRATE = replace(
    migration.MIGRATE,
    fields=(migration.TARGET, Field("max-workers", _("Parallel migrations"), "number", optional=True, layout=ADVANCED)),
    dialog=replace(
        migration.MIGRATE.dialog,
        load=_migration_targets,
        preview="",
    ),
    call=replace(migration.MIGRATE.call, fixed=None, path=bulk_migration.PATH),
)
BACKUP = replace(
    actions.BACKUP,
    label=_("Back up"),
    fields=tuple(each for each in actions.BACKUP.fields if each.name != "vmid"),
    dialog=replace(actions.BACKUP.dialog, load=_backup_storages),
)
BULK_ACTIONS = {
    each.action.name: each
    for each in (
        BulkAction(power.START),
        BulkAction(power.SHUT_DOWN),
        BulkAction(MIGRATE, per_node="vms"),
        BulkAction(BACKUP, per_node="vmid"),
        *map(BulkAction, (power.REBOOT, power.PAUSE, power.RESUME, power.STOP, actions.SNAPSHOT)),
        BulkAction(_tagging("tag", _("Add tags")), lambda row, values: _tags([*row["tags"], *tags_of(values["tags"])])),
        BulkAction(
            _tagging("untag", _("Remove tags")),
            lambda row, values: _tags([tag for tag in row["tags"] if tag not in tags_of(values["tags"])]),
        ),
        BulkAction(DELETE),
    )
}


@require_http_methods(["GET", "POST"])
@page
async def dialog(request: Any, name: str) -> HttpResponse:
    if name not in BULK_ACTIONS:
        raise NotFound(gettext("This action does not exist."))
    bulk = BULK_ACTIONS[name]
    vmids = (request.POST if request.method == "POST" else request.GET).get("vmids", "")[:SELECTION_CHARS_MAX]
    wanted = set(vmids.split("."))
    selected = [row for row in await listed.machines(request) if str(row["vmid"]) in wanted]
    guests = [row for row in selected if bulk.action.applies(row)]
    if request.method == "GET":
        values = {"vmids": vmids, "guests": guests, "named": guests[:NAMED_MAX], "more": len(guests) - NAMED_MAX}
        values["skipped"] = len(selected) - len(guests)
        action = replace(
            bulk.action, keys=(), dialog=replace(bulk.action.dialog, template="machines/_bulk_dialog.html")
        )
        if bulk.action is MIGRATE:
            action = replace(action, check=partial(bulk_migration.check, guests))
        return await views.standalone(request, action, values=values)
    try:
        if not guests:
            raise Conflict(gettext("None of the selected guests is in a state that allows this action."))
        if bulk.action is MIGRATE:
            await bulk_migration.require_compatible(request, guests)
        failures = await _run(request, bulk, guests)
    except QuireError as error:
        return views.error_response(request, bulk.action, error)
    if failures:
        return fragment(request, "machines/_bulk_errors.html", status=422, failures=failures)
    response = fragment(request, "sheets/_closed.html")
    response.headers["HX-Retarget"], response.headers["HX-Reswap"] = "#dialog-slot", "none"
    return response


async def _run(request: Any, bulk: BulkAction, guests: Sequence[Values]) -> list[dict[str, Any]]:
    """Returns the calls that failed. Raises the error instead if all of them failed on the same form field."""
    calls, slots = _calls(request, bulk, guests), asyncio.Semaphore(CONCURRENCY)

    async def call(subject: str, path: str, params: dict[str, Any]) -> dict[str, Any] | None:
        async with slots:
            try:
                await internal_call.ask(request, bulk.action.call.method, path, params)
            except QuireError as error:
                return {"subject": subject, "error": error}
        return None

    failures = [each for each in await asyncio.gather(*(call(*each) for each in calls)) if each]
    errors = [each["error"] for each in failures]
    if errors and len(errors) == len(calls) and all(each.fields and each.fields == errors[0].fields for each in errors):
        raise errors[0]
    return failures


def _calls(request: Any, bulk: BulkAction, guests: Sequence[Values]) -> list[tuple[str, str, dict[str, Any]]]:
    """What each call is about, its path and its parameters."""
    action = replace(bulk.action, keys=())
    if bulk.per_node:
        values, by_node = forms.read(action, request.POST), dict[str, list[str]]()
        for row in guests:
            if row["node"] != values.get("target"):
                by_node.setdefault(row["node"], []).append(str(row["vmid"]))
        return [
            (node, action.call.path, {**values, "node": node, bulk.per_node: ",".join(ids)})
            for node, ids in by_node.items()
        ]
    actions = {"qemu": action, "lxc": of_container(action)}
    by_type = {type_: forms.read(each, request.POST) for type_, each in actions.items()}
    return [
        (
            row["label"],
            actions[row["type"]].call.path,
            {**bulk.params(row, by_type[row["type"]]), "node": row["node"], "vmid": row["vmid"]},
        )
        for row in guests
    ]
