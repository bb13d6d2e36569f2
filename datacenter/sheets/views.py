"""Shows sheets and acts for them. The views of each page say which sheets there are; everything else is the same.

A refusal goes back beside the fields and takes nothing away; what worked shows the list as it is now, or, where the
answer matters, the answer.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Sequence
from typing import Any

from django.http import HttpResponse
from django.utils.translation import gettext

from cluster.errors import NotFound, QuireError
from datacenter.api import internal_call
from datacenter.pages import fragment
from datacenter.sheets import forms
from datacenter.sheets.own import Own
from datacenter.sheets.sheet import Act, Choices, ChoiceSource, Field, Sheet, Values, no_choices
from datacenter.tasks.views import task_window

NOTHING: Values = {}
ROW_BUTTONS = 2  # a row with more acts has one button and a menu


async def shown(request: Any, sheet: Sheet, own: Own, address: str, about: Values = NOTHING) -> dict[str, Any]:
    """The context of the table's template. `address` is the path below which its acts are, and `about` holds the
    parameters that name the page's object, if it has one."""
    rows, notes = await sheet.rows(request), await sheet.notes(request, own)
    return {
        "sheet": sheet,
        "acts": [offered(act, own, about) for act in sheet.acts if act.applies(about) and act.offered(rows)],
        "rows": [_table_row(sheet, own, row, id_) for row, id_ in zip(rows, _row_ids(sheet, rows), strict=True)],
        "address": address,
        "wide": bool(sheet.of_row or sheet.links),
        "mark": forms.mark_of([rows, notes]),
        "notes": notes,
    }


def _table_row(sheet: Sheet, own: Own, row: Values, id_: str) -> dict[str, Any]:
    acts = [offered(act, own, row) for act in sheet.of_row if act.applies(row)]
    buttons, menu = acts, []
    if len(acts) > (1 if sheet.compact else ROW_BUTTONS):
        usual = next((one for one in acts if not one["act"].dangerous and not one["act"].prominent), None)
        buttons = [one for one in acts if one["act"].prominent or one is usual]
        menu = [one for one in acts if not one["act"].prominent and one is not usual]
    return {
        "id": id_,
        "name": " ".join(str(value) for value in menu[0]["query"].values()) if menu else "",
        "values": row,
        "acts": acts,
        "buttons": buttons,
        "menu": menu,
        "links": [{"to": link, "url": link.start + str(row[link.key])} for link in sheet.links],
    }


def _row_ids(sheet: Sheet, rows: Sequence[Values]) -> Iterator[str]:
    """IDs that survive a live update, so that the focus and an open menu stay in their row."""
    keys = next((act.keys for act in sheet.of_row if act.keys), [column.key for column in sheet.columns[:1]])
    seen: Counter[str] = Counter()
    for row in rows:
        mark = forms.mark_of([str(row.get(key)) for key in keys])[:8]
        seen[mark] += 1
        yield f"{sheet.name}-{mark}-{seen[mark]}"


def offered(act: Act, own: Own, row: Values) -> dict[str, Any]:
    may = act.may(own, row)
    return {"act": act, "may": may, "why": "" if may else act.why, "query": {key: row.get(key, "") for key in act.keys}}


async def dialog(
    request: Any, sheet: Sheet, act_name: str, address: str, about: Values = NOTHING, changed: str = ""
) -> HttpResponse:
    """GET returns the dialog and POST runs it. On success the response is the updated table, or the template
    `changed`, which closes the dialog on a page that refreshes itself."""
    act = sheet.act(act_name)
    if act is None:
        raise NotFound(gettext("This action does not exist."))
    if request.method == "GET":
        return await _opened(request, sheet, act, f"{address}/{act.name}", about)
    try:
        act = await _prepared(request, act, {**_keys(act, request.POST), **about})
        answer = await _run(request, act, about)
    except QuireError as error:
        return refusal(request, act, error)
    if act.opens_task:
        return await task_window(request, answer, replaces_dialog=True)
    if act.leaves:
        return HttpResponse(status=204, headers={"HX-Redirect": act.leaves})
    if template := act.shows(answer):
        return _instead(fragment(request, template, answer=answer, asked=request.POST), act.into, "innerHTML")
    if changed:
        return _instead(fragment(request, changed), "#dialog-slot", "none")
    context = await shown(request, sheet, await Own.of(request), address, about)
    return _instead(fragment(request, "sheets/_changed.html", **context), f"#sheet-{sheet.name}", "morph")


async def standalone(
    request: Any, act: Act, choices: ChoiceSource = no_choices, values: Values = NOTHING
) -> HttpResponse:
    """A dialog at the request's own URL that belongs to no table. `values` are its initial values."""

    async def row(_request: Any) -> list[dict[str, Any]]:
        return [dict(values)]

    sheet = Sheet(act.name, act.title, "", (), row, ("", ""), (act,), choices=choices)
    if request.method == "GET":
        return await _opened(request, sheet, act, request.path, values)
    return await dialog(request, sheet, act.name, "", changed="sheets/_closed.html")


def refusal(request: Any, act: Act, error: QuireError) -> HttpResponse:
    """Only the messages are returned, so the dialog keeps its input."""
    located = QuireError(error.message, fields=forms.errors_by_field(act.fields, error.fields))
    return fragment(request, "sheets/_errors.html", status=422, error=located)


def _keys(act: Act, query: Values) -> dict[str, str]:
    return {key: query.get(key, "") for key in act.keys}


async def _prepared(request: Any, act: Act, values: Values) -> Act:
    return await act.prepare(request, act, values) if act.prepare else act


async def _run(request: Any, act: Act, about: Values) -> Any:
    known = {name: value for name, value in about.items() if f"{{{name}}}" in act.path}
    values = {**forms.read(act, request.POST), **known}
    return await (act.run(request, values) if act.run else internal_call.ask(request, act.method, act.path, values))


async def _opened(request: Any, sheet: Sheet, act: Act, url: str, about: Values) -> HttpResponse:
    keys = _keys(act, request.GET)
    if act.prepare is not None:  # its fields come with their values, and its title names the object
        act, values, subject = await act.prepare(request, act, {**keys, **about}), NOTHING, []
    else:
        values = await _row(request, sheet, keys) if keys else about
        subject = [value for value in keys.values() if value]
    if act.fill is not None:
        values = {**values, **await act.fill(request, values)}
    has_sources = any(isinstance(each, str) and each for one in act.fields for each in (one.choices, one.suggests))
    fields = field_contexts(act, values, await sheet.choices(request) if has_sources else {})
    context: dict[str, Any] = {
        "act": act,
        "sheet": sheet,
        "keys": keys,
        "subject": subject,
        "values": values,
        "fields": [one for one in fields if not one["field"].advanced],
        "advanced": [one for one in fields if one["field"].advanced],
        "has_focus": any(one["first"] for one in fields),
        "is_sortable": any(one.kind == "order" for one in act.fields),
        "confirms": act.confirms,
        "url": url,
    }
    return fragment(request, act.template, **context)


async def _row(request: Any, sheet: Sheet, keys: dict[str, str]) -> Values:
    for row in await sheet.rows(request):
        if all(str(row.get(key)) == value for key, value in keys.items()):
            return row
    raise NotFound(gettext("This item no longer exists."))


def field_contexts(act: Act, values: Values, offered: Values) -> list[dict[str, Any]]:
    """The context of sheets/_field.html for each field."""
    found = {field.name: _field(field, values, offered) for field in act.fields}
    fields = [field for field in act.fields if found[field.name]["choices"] or not field.needs_choices]
    found = {field.name: found[field.name] for field in fields}
    visible = forms.shown_values(fields, lambda field: _as_submitted(**found[field.name]))
    editable = (one for one in fields if one.kind not in ("hidden", "asked", "info") and not one.advanced)
    first = next((one.name for one in editable if one.name in visible), None)
    return [one | {"first": name == first, "hidden": name not in visible} for name, one in found.items()]


def _field(field: Field, values: Values, offered: Values) -> dict[str, Any]:
    choices = {**values, **offered}.get(field.choices, ()) if isinstance(field.choices, str) else field.choices
    suggested = offered.get(field.suggests, ()) if isinstance(field.suggests, str) else field.suggests
    value = forms.filled(field, values)
    if field.kind == "order":
        choices = sorted(choices, key=lambda choice: value.index(choice[0]) if choice[0] in value else len(value))
    return {"field": field, "value": value, "choices": choices, "suggested": suggested}


def _as_submitted(field: Field, value: Any, choices: Choices, **_context: Any) -> str:
    if field.kind == "check":
        return "1" if value else "0"
    return choices[0][0] if field.kind == "choice" and choices and value not in dict(choices) else str(value)


def _instead(response: HttpResponse, target: str, how: str) -> HttpResponse:
    response.headers["HX-Retarget"], response.headers["HX-Reswap"] = target, how
    return response
