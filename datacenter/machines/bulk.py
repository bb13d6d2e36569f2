"""Bulk actions on the guests selected in a list. A guest that fails is named with the reason and holds up no other."""

from __future__ import annotations

import asyncio
import re
import time
from bisect import bisect_left, bisect_right
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, replace
from functools import partial
from itertools import groupby
from typing import Any

from django.http import HttpResponse
from django.utils.translation import gettext
from django.utils.translation import gettext_noop as _
from django.views.decorators.http import require_http_methods

from cluster.errors import Conflict, NotFound, QuireError
from cluster.guests.tags import TagStyle
from cluster.message import Message
from datacenter.api import internal_call
from datacenter.backups.fields import storage_choices
from datacenter.language.translation import translate
from datacenter.machines import actions, bulk_migration, dialogs, listed, migration, power
from datacenter.machines.containers import of_container
from datacenter.machines.lifecycle import DELETE
from datacenter.machines.listed import tags_of
from datacenter.pages import fragment
from datacenter.session.page import page
from datacenter.sheets import forms, views
from datacenter.sheets.actions import Action, ApiCall, Button
from datacenter.sheets.fields import ADVANCED, Field, Values
from datacenter.shell.tags import load_style
from datacenter.tasks import receipts

CONCURRENCY = 8
BATCH_S = 10.0  # browsers and proxies time out, so the dialog submits the remaining guests in another request
NAMED_MAX = 12  # guests that the dialog lists by name
SELECTION_CHARS_MAX = 65536


@dataclass(frozen=True, slots=True)
class BulkAction:
    """One API call per guest, whose parameters `params` derives from the form. If `per_node` names the API's parameter
    for a list of guests, there is one call per node instead, and the node works through the list."""

    action: Action
    params: Callable[[Values, dict[str, Any], TagStyle], dict[str, Any]] = lambda row, values, style: values
    per_node: str = ""


def _tags(tags: Iterable[str]) -> dict[str, Any]:
    return {"tags": ";".join(dict.fromkeys(tags))} if tags else {"delete": "tags"}


def _with_tags(row: Values, values: Values, _style: TagStyle) -> dict[str, Any]:
    return _tags([*row["tags"], *tags_of(values["tags"])])


def _without_tags(row: Values, values: Values, style: TagStyle) -> dict[str, Any]:
    removed = set(map(style.key, tags_of(values["tags"])))
    return _tags([tag for tag in row["tags"] if style.key(tag) not in removed])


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
        BulkAction(_tagging("tag", _("Add tags")), _with_tags),
        BulkAction(_tagging("untag", _("Remove tags")), _without_tags),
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
    rows = await listed.machines(request)
    selected = _selected(rows, vmids)
    guests = [row for row in selected if bulk.action.applies(row)]
    if request.method == "GET":
        vmids = _ranges(guests)  # a skipped guest stays skipped, even if its state changes while the dialog is open
        values = {"vmids": vmids, "guests": guests, "named": guests[:NAMED_MAX], "more": len(guests) - NAMED_MAX}
        values["skipped"] = len(selected) - len(guests)
        action = replace(
            bulk.action, keys=(), dialog=replace(bulk.action.dialog, template="machines/_bulk_dialog.html")
        )
        if bulk.action is MIGRATE:
            action = replace(action, check=partial(bulk_migration.check, guests))
        return await views.standalone(request, action, values=values)
    try:
        if not guests and "continued" not in request.POST:
            raise Conflict(gettext("None of the selected guests is in a state that allows this action."))
        if bulk.action is MIGRATE:
            await bulk_migration.require_compatible(request, guests)
        failures, remaining = await _run(request, bulk, guests)
    except QuireError as error:
        return views.error_response(request, bulk.action, error)
    subjects = {each["subject"] for each in failures}
    refused = _selected(rows, request.POST.get("refused", "")[:SELECTION_CHARS_MAX])  # in earlier batches
    refused += [row for row in guests if row["node" if bulk.per_node else "label"] in subjects]
    for row in selected:
        if not bulk.action.applies(row):
            reason = gettext("Skipped, because its state has changed.")
            failures.append({"subject": row["label"], "error": Conflict(reason)})
            refused.append(row)
    if refused or remaining:
        context = {"failures": failures, "refused": _ranges(refused), "remaining": len(remaining)}
        context["vmids"] = _ranges(remaining or refused)  # submitting again must not repeat what has succeeded
        return fragment(request, "machines/_bulk_errors.html", status=422 if failures else 200, **context)
    response = fragment(request, "sheets/_closed.html")
    response.headers["HX-Retarget"], response.headers["HX-Reswap"] = "#dialog-slot", "none"
    # If the action started tasks, their receipt replaces this notification.
    done = translate(Message("{task} finished", task=gettext(bulk.action.label)))
    return receipts.notify(response, "good", done) if guests and not bulk.per_node else response


def _selected(rows: Sequence[Values], vmids: str) -> list[Values]:
    """`vmids` has IDs and ranges, such as `100.105-180`, which keep the dialog's URL short."""
    known, wanted, end = sorted(row["vmid"] for row in rows), set[int](), 0
    parts = (re.fullmatch(r"([0-9]{1,9})(?:-([0-9]{1,9}))?", each) for each in vmids.split("."))
    for first, last in sorted((int(each[1]), int(each[2] or each[1])) for each in parts if each):
        start, end = bisect_left(known, first, end), bisect_right(known, last, end)
        wanted.update(known[start:end])
    return [row for row in rows if row["vmid"] in wanted]


def _ranges(rows: Iterable[Values]) -> str:
    """The inverse of `_selected`."""
    numbered = enumerate(sorted({row["vmid"] for row in rows}))
    runs = ([vmid for _number, vmid in run] for _offset, run in groupby(numbered, lambda each: each[1] - each[0]))
    return ".".join(f"{run[0]}-{run[-1]}" if run[1:] else str(run[0]) for run in runs)


async def _run(
    request: Any, bulk: BulkAction, guests: Sequence[Values]
) -> tuple[list[dict[str, Any]], Sequence[Values]]:
    """Returns the calls that failed, and the guests that are left for the next request.

    Raises the error instead if all calls failed on the same form field."""
    calls, slots = _calls(request, bulk, guests, await load_style(request)), asyncio.Semaphore(CONCURRENCY)
    deadline_s, remaining = time.monotonic() + BATCH_S, list[Values]()

    async def call(number: int, subject: str, path: str, params: dict[str, Any]) -> dict[str, Any] | None:
        async with slots:
            if number and not bulk.per_node and time.monotonic() >= deadline_s:
                remaining.append(guests[number])
                return None
            try:
                await internal_call.ask(request, bulk.action.call.method, path, params)
            except QuireError as error:
                return {"subject": subject, "error": error}
        return None

    failures = [each for each in await asyncio.gather(*(call(n, *each) for n, each in enumerate(calls))) if each]
    errors = [each["error"] for each in failures]
    if errors and len(errors) == len(calls) and all(each.fields and each.fields == errors[0].fields for each in errors):
        raise errors[0]
    return failures, remaining


def _calls(
    request: Any, bulk: BulkAction, guests: Sequence[Values], style: TagStyle
) -> list[tuple[str, str, dict[str, Any]]]:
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
            {**bulk.params(row, by_type[row["type"]], style), "node": row["node"], "vmid": row["vmid"]},
        )
        for row in guests
    ]
