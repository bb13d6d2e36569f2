"""Shows the consequences of a dialog's current input above its buttons.

The dialog of an action with a `check` requests its own URL with `?check=1` whenever a field changes. That is a GET, so
it can never perform the action, and it omits the fields that may hold secrets.
"""

from __future__ import annotations

from dataclasses import replace
from typing import Any

from django.http import HttpResponse
from django.utils.translation import gettext

from cluster.control.preview_requests import Consequence
from cluster.errors import InvalidInput, QuireError
from datacenter.pages import fragment
from datacenter.sheets import forms
from datacenter.sheets.actions import Action
from datacenter.sheets.fields import Values

SHOWN_MAX = 50
_WORST_FIRST = ("bad", "warning", "info", "good")


def is_requested(request: Any) -> bool:
    return "check" in request.GET


def unchecked(error: QuireError, subject: str = "") -> Consequence:
    return Consequence(level="warning", text=error.message, subject=subject or gettext("Not checked"))


async def response(request: Any, action: Action, scope: Values) -> HttpResponse:
    try:
        found = await _check(request, action, scope)
    except InvalidInput:  # the input is incomplete, which submitting it reports at the field
        found = []
    except QuireError as error:
        found = [unchecked(error)]
    found.sort(key=lambda each: _WORST_FIRST.index(each["level"]))
    return fragment(request, "sheets/_consequences.html", consequences=found[:SHOWN_MAX], more=len(found[SHOWN_MAX:]))


async def _check(request: Any, action: Action, scope: Values) -> list[Consequence]:
    if action.keys and not any(key in request.GET or key in scope for key in action.keys):
        return []  # no row is named
    if action.prepare:
        action = await action.prepare(request, action, {**forms.keys_of(action, request.GET), **scope})
    if action.check is None:
        return []
    lenient = replace(action, fields=tuple(replace(each, required=False) for each in action.fields))
    return await action.check(request, forms.read(lenient, request.GET))
