"""Shows sheets and acts for them. The views of each page say which sheets there are; everything else is the same.

A refusal goes back beside the fields and takes nothing away; what worked shows the list as it is now, or, where the
answer matters, the answer.
"""

from __future__ import annotations

from typing import Any

from django.http import HttpResponse
from django.utils.translation import gettext

from cluster.errors import NotFound, QuireError
from datacenter.api import internal_call
from datacenter.pages import fragment
from datacenter.sheets import forms
from datacenter.sheets.own import Own
from datacenter.sheets.sheet import Act, ChoiceSource, Field, Sheet, Values, no_choices

NOTHING: Values = {}


async def shown(request: Any, sheet: Sheet, own: Own, address: str, about: Values = NOTHING) -> dict[str, Any]:
    """What the list's template uses. `address` is the path below which its acts are; `about` are the parameters that
    name what the page is about, if one thing."""
    rows, notes = await sheet.rows(request), await sheet.notes(request, own)
    here = [offered(act, own, about) for act in sheet.acts if act.applies(about)]
    there = [
        {
            "values": row,
            "acts": [offered(act, own, row) for act in sheet.of_row if act.applies(row)],
            "links": [{"to": link, "url": link.start + str(row[link.key])} for link in sheet.links],
        }
        for row in rows
    ]
    return {
        "sheet": sheet, "acts": here, "rows": there, "address": address,
        "wide": bool(sheet.of_row or sheet.links), "mark": forms.mark_of([rows, notes]), "notes": notes,
    }  # fmt: skip


def offered(act: Act, own: Own, row: Values) -> dict[str, Any]:
    may = act.may(own, row)
    return {"act": act, "may": may, "why": "" if may else act.why, "query": {key: row.get(key, "") for key in act.keys}}


async def dialog(
    request: Any, sheet: Sheet, act_name: str, address: str, about: Values = NOTHING, changed: str = ""
) -> HttpResponse:
    """GET: the dialog. POST: what it asks for is done, and the list is shown as it is now; or `changed`, a template
    that closes the dialog, where the page looks for itself what is new."""
    act = sheet.act(act_name)
    if act is None:
        raise NotFound(gettext("There is nothing like that to do here."))
    if request.method == "GET":
        return await _opened(request, sheet, act, f"{address}/{act.name}", about)
    try:
        known = {name: value for name, value in about.items() if f"{{{name}}}" in act.path}
        answer = await internal_call.ask(request, act.method, act.path, {**forms.read(act, request.POST), **known})
    except QuireError as error:
        return fragment(request, "sheets/_errors.html", status=422, error=error)
    if act.leaves:
        return HttpResponse(status=204, headers={"HX-Redirect": act.leaves})
    if template := act.shows(answer):
        return _instead(fragment(request, template, answer=answer, asked=request.POST), act.into, "innerHTML")
    if changed:
        return _instead(fragment(request, changed), "#dialog-slot", "none")
    context = await shown(request, sheet, await Own.of(request), address, about)
    return _instead(fragment(request, "sheets/_changed.html", **context), f"#sheet-{sheet.name}", "outerHTML")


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


async def _opened(request: Any, sheet: Sheet, act: Act, url: str, about: Values) -> HttpResponse:
    keys = {key: request.GET.get(key, "") for key in act.keys}
    values: Values = await _row(request, sheet, keys) if keys else about
    if act.fill is not None:
        values = {**values, **await act.fill(request, values)}
    offered = (
        await sheet.choices(request) if any(isinstance(one.choices, str) or one.suggests for one in act.fields) else {}
    )
    context: dict[str, Any] = {
        "act": act,
        "sheet": sheet,
        "keys": keys,
        "values": values,
        "fields": [
            _field(one, values, offered) | {"first": one is act.fields[0]} for one in act.fields if not one.advanced
        ],
        "advanced": [_field(one, values, offered) for one in act.fields if one.advanced],
        "confirms": act.confirms,
        "url": url,
    }
    return fragment(request, act.template, **context)


async def _row(request: Any, sheet: Sheet, keys: dict[str, str]) -> Values:
    for row in await sheet.rows(request):
        if all(str(row.get(key)) == value for key, value in keys.items()):
            return row
    raise NotFound(gettext("It is not there any more."))


def _field(field: Field, values: Values, offered: Any) -> dict[str, Any]:
    choices = {**values, **offered}.get(field.choices, ()) if isinstance(field.choices, str) else field.choices
    return {
        "field": field, "value": forms.filled(field, values), "choices": choices,
        "suggested": offered.get(field.suggests, ()),
    }  # fmt: skip


def _instead(response: HttpResponse, target: str, how: str) -> HttpResponse:
    response.headers["HX-Retarget"], response.headers["HX-Reswap"] = target, how
    return response
