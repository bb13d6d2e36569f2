"""Serves an action's dialog: GET opens it, and POST makes its API call with the user's permissions."""

from __future__ import annotations

import contextlib
from typing import Any

from django.http import HttpResponse
from django.utils.translation import gettext

from cluster.errors import NotFound, QuireError
from cluster.message import Message, joined
from datacenter.api import internal_call
from datacenter.language.translation import translate
from datacenter.pages import fragment
from datacenter.sheets import consequences, forms
from datacenter.sheets.actions import Action, OpenTask, Redirect, ShowResult
from datacenter.sheets.context import EMPTY, bind_fields, bind_table
from datacenter.sheets.fields import Values
from datacenter.sheets.privileges import Privileges
from datacenter.sheets.tables import ChoiceSource, TableView
from datacenter.tasks import receipts
from datacenter.tasks.views import task_window

SUBJECT_CHARS_MAX = 200


async def dialog(
    request: Any, table: TableView, action_name: str, url: str, scope: Values = EMPTY, close_only: bool = False
) -> HttpResponse:
    """`url` and `scope` are those of `bind_table`. A successful POST returns the updated table by default. A page that
    reloads itself sets `close_only`."""
    action = table.action(action_name)
    if action is None:
        raise NotFound(gettext("This action does not exist."))
    if request.method == "GET":
        return await _open_dialog(request, table, action, f"{url}/{action.name}", scope)
    without_dialog = action.immediate and request.headers.get("HX-Target") == "dialog-slot"
    try:
        if action.prepare:
            action = await action.prepare(request, action, {**forms.keys_of(action, request.POST), **scope})
        result = await _submit(request, action, scope)
    except QuireError as error:
        if without_dialog:
            return await _refusal(request, table, action, scope, error)
        return error_response(request, action, error)
    response = await _success(request, action, result)
    if response is None and close_only:
        closed = HttpResponse() if without_dialog else fragment(request, "sheets/_closed.html")
        response = _retarget(closed, "#dialog-slot", "none")
    elif response is None:
        updated = await bind_table(request, table, await Privileges.of(request), url, scope)
        template = "sheets/_table.html" if without_dialog else "sheets/_changed.html"
        response = _retarget(fragment(request, template, table=updated), f"#sheet-{table.name}", "morph")
    return receipts.notify(response, "good", gettext(action.done)) if action.done else response


async def _refusal(request: Any, table: TableView, action: Action, scope: Values, error: QuireError) -> HttpResponse:
    keys = {key: str(scope.get(key, value)) for key, value in forms.keys_of(action, request.POST).items()}
    subject = " ".join(keys.values())[:SUBJECT_CHARS_MAX]
    with contextlib.suppress(QuireError):
        subject = str((await _find_row(request, table, keys)).get("label", subject)) if keys else ""
    title = joined([subject, Message("{task} failed", task=gettext(action.label))], ": ")
    reasons = joined((joined(each, ": ") for each in error.fields.items()), "; ")
    return receipts.notify(HttpResponse(status=204), "bad", translate(title), translate(reasons or error.message))


async def _success(request: Any, action: Action, result: Any) -> HttpResponse | None:
    match action.on_success:
        case OpenTask():
            return await task_window(request, result, replaces_dialog=True)
        case Redirect(location):
            return HttpResponse(status=204, headers={"HX-Redirect": location})
        case ShowResult(template, target):
            if name := template(result) if callable(template) else template:
                return _retarget(fragment(request, name, result=result, submitted=request.POST), target, "innerHTML")
    return None


async def standalone(
    request: Any, action: Action, choices: ChoiceSource | None = None, values: Values = EMPTY
) -> HttpResponse:
    """A dialog at the request's own URL that belongs to no table. `values` are its initial values."""

    async def rows(_request: Any) -> list[dict[str, Any]]:
        return [dict(values)]

    table = TableView(action.name, action.title, (), rows, actions=(action,), choices=choices)
    if request.method == "GET":
        return await _open_dialog(request, table, action, request.path, values)
    return await dialog(request, table, action.name, "", close_only=True)


def error_response(request: Any, action: Action, error: QuireError) -> HttpResponse:
    """Only the messages are returned, so the dialog keeps its input."""
    located = QuireError(error.message, fields=forms.errors_by_field(action.fields, error.fields))
    remaining = error.remaining if isinstance(error, forms.PartlyDone) else {}
    return fragment(request, "sheets/_errors.html", status=422, error=located, next_values=remaining)


async def _submit(request: Any, action: Action, scope: Values) -> Any:
    # The scope comes last, so that the form cannot redirect the call to another node or guest.
    in_path = {name: value for name, value in scope.items() if f"{{{name}}}" in action.call.path}
    params = {**forms.read(action, request.POST), **in_path}
    if action.run:
        return await action.run(request, params)
    return await internal_call.ask(request, action.call.method, action.call.path, params)


async def _open_dialog(request: Any, table: TableView, action: Action, url: str, scope: Values) -> HttpResponse:
    """The template names the object by `values["label"]` or its keys. `values["blocked"]` disables submission."""
    if consequences.is_requested(request):
        return await consequences.response(request, action, scope)
    keys = forms.keys_of(action, request.GET)
    if action.prepare:  # its fields come with their values, and its title names the object
        action, values, subject = await action.prepare(request, action, {**keys, **scope}), EMPTY, []
    else:
        values = await _find_row(request, table, keys) if keys else scope
        subject = [value for value in keys.values() if value]
    if action.dialog.load:
        values = {**values, **await action.dialog.load(request, values)}
    sources = (source for field in action.fields for source in (field.choices, field.suggestions))
    names_choices = any(source and isinstance(source, str) for source in sources)
    fields = bind_fields(action, values, await table.choices(request) if table.choices and names_choices else {})
    context: dict[str, Any] = {
        "action": action,
        "keys": keys,
        "subject": subject,
        "values": values,
        "fields": [each for each in fields if not each.field.layout.advanced],
        "advanced": [each for each in fields if each.field.layout.advanced],
        "has_focus": any(each.autofocus for each in fields),
        "is_sortable": any(field.kind == "order" for field in action.fields),
        "url": url,
    }
    return fragment(request, action.dialog.template, **context)


async def _find_row(request: Any, table: TableView, keys: Values) -> Values:
    for row in await table.rows(request):
        if all(str(row.get(key)) == value for key, value in keys.items()):
            return row
    raise NotFound(gettext("This item no longer exists."))


def _retarget(response: HttpResponse, target: str, swap: str) -> HttpResponse:
    response.headers["HX-Retarget"], response.headers["HX-Reswap"] = target, swap
    return response
