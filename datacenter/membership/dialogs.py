"""What the membership dialogs share: the standard dialog, typed confirmation, and the task window that follows."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from typing import Any

from django.http import HttpResponse
from django.utils.translation import gettext

from cluster.control.membership_requests import RemoveNode
from cluster.control.request import Request
from cluster.control.responses import TaskStarted
from cluster.errors import InvalidInput, QuireError
from datacenter import gateway
from datacenter.pages import fragment
from datacenter.sheets import forms, views
from datacenter.sheets.actions import Action, ApiCall, Dialog
from datacenter.sheets.fields import Field, Values
from datacenter.tasks.views import task_window


def form(template: str, title: str, submit: str, *fields: Field, dangerous: bool = False) -> Action:
    """A dialog that the view submits itself. `template` extends sheets/_dialog.html."""
    return Action(
        "form", submit, ApiCall("POST", ""), fields, title=title, dangerous=dangerous, dialog=Dialog(template=template)
    )


def custom_form(request: Any, template: str, title: str, submit: str, **context: Any) -> HttpResponse:
    """The standard dialog around fields that the template lays out and focuses itself."""
    return fragment(
        request, template, action=form(template, title, submit), url=request.path, has_focus=True, **context
    )


async def show_form(request: Any, action: Action, **values: Any) -> HttpResponse:
    """The template finds `values` under that name."""
    return await views.standalone(request, action, values=values)


async def start_task(
    request: Any, action: Action, build: Callable[[Values], Awaitable[Request[TaskStarted] | RemoveNode]]
) -> HttpResponse:
    """`build` turns the input into a daemon request. Errors go to their fields; the task replaces the dialog."""
    try:
        started = await gateway.call(await build(forms.read(action, request.POST)))
    except QuireError as error:
        return refusal(request, error)
    return await task_window(request, started["upid"], replaces_dialog=True)


def refusal(request: Any, error: QuireError) -> HttpResponse:
    """The daemon's messages are whole sentences. They may begin with a node's name, which must keep its case."""
    return fragment(request, "_errors.html", status=422, error=error)


def confirmation(name: str) -> Field:
    return Field("confirm", gettext("Type {name} to confirm").format(name=name))


def check_confirmation(values: Values, name: str) -> None:
    if values.get("confirm") != name:
        raise invalid("confirm", gettext("The text must match {name}.").format(name=name))


def invalid(field: str, message: str) -> InvalidInput:
    return InvalidInput(message, fields={field: message})


def whole_number(values: Values, field: str, least: int, most: int) -> int:
    text = str(values.get(field, "")).strip()
    if text.isascii() and text.isdecimal() and len(text) <= 10 and least <= int(text) <= most:
        return int(text)
    raise invalid(field, gettext("Enter a whole number from {least} to {most}.").format(least=least, most=most))
