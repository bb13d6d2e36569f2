"""Declares actions: a button opens a dialog, and submitting the dialog makes one API call.

An action's *row* is its table row. For an action above the table it is the page's scope: the parameters that identify
the page's node or guest, or `{}` on a Datacenter page. Every async callback takes the HTTP request first.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass, replace
from typing import Any

from django.utils.translation import gettext_noop as _

from cluster.control.preview_requests import Consequence
from datacenter.sheets.fields import Field, Values
from datacenter.sheets.privileges import Privileges


@dataclass(frozen=True, slots=True)
class ApiCall:
    """Its parameters are `fixed`, the action's keys and the fields' values as strings, passed through `convert`."""

    method: str
    path: str  # exactly as the endpoint declares it; the parameters and the scope fill its {placeholders}
    fixed: Values | None = None
    convert: Callable[[dict[str, Any]], dict[str, Any]] | None = None  # may raise InvalidInput

    def below(self, prefix: str) -> ApiCall:
        return replace(self, path=prefix + self.path)


@dataclass(frozen=True, slots=True)
class Guard:
    """Disables the button, with `reason` as its tooltip, unless `allows(privs, row)`."""

    allows: Callable[[Privileges, Values], bool] = lambda privs, row: True
    reason: str = ""


MODIFY_CLUSTER = Guard(lambda privs, row: privs.holds("Sys.Modify"), _("Requires Sys.Modify on /."))


@dataclass(frozen=True, slots=True)
class Button:
    icon: str = ""  # not displayed in rows
    menu: str = ""  # above the table: the label of a drop-down menu that several actions share
    visible: Callable[[Sequence[Values]], bool] = lambda rows: True  # above the table: decides from all rows
    prominent: bool = False  # in a row: never moved into the overflow menu


@dataclass(frozen=True, slots=True)
class Dialog:
    intro: str = ""  # a paragraph above the fields
    submit: str = ""  # the submit button's label; by default "Save" for a PUT on a row, else the action's label
    load: Callable[[Any, Values], Awaitable[Values]] | None = None  # takes the row; returns more values and choices
    template: str = "sheets/_dialog.html"  # a custom template extends this one; see `views._open_dialog`
    preview: str = ""  # the URL name of a view that renders the effect of the current input
    password: str = ""  # prompts for the user's own password, and sends it as this parameter
    auto_submit: bool = False  # submits on opening, and waits up to two minutes


@dataclass(frozen=True, slots=True)
class ShowResult:
    """Renders a template with the call's `result` and the `submitted` form into the element `target`."""

    template: str | Callable[[Any], str]  # a function takes the result, and returns "" to close the dialog instead
    target: str = "#dialog-slot"


@dataclass(frozen=True, slots=True)
class Redirect:
    url: str


@dataclass(frozen=True, slots=True)
class OpenTask:
    """Replaces the dialog with the window of the task whose UPID the call returned."""


@dataclass(frozen=True, slots=True)
class Action:
    name: str  # the last segment of its URL; unique within the table
    label: str  # of the button
    call: ApiCall
    fields: tuple[Field, ...] = ()  # without fields, a confirmation that shows the row's keys and `Dialog.intro`
    keys: tuple[str, ...] = ()  # the entries that identify the row; a row action needs them to find its values
    title: str = ""  # of the dialog; by default the label
    applies: Callable[[Values], bool] = lambda row: True  # whether the row has this button at all
    dangerous: bool = False  # styled as destructive
    immediate: bool = False  # its button submits at once, without a dialog; for harmless actions without fields
    done: str = ""  # a notification after success; an action that starts a task reports the task instead
    guard: Guard = Guard()
    button: Button = Button()
    dialog: Dialog = Dialog()
    on_success: ShowResult | Redirect | OpenTask | None = None  # by default the dialog closes and the table reloads
    # Takes the keys and the scope, and adapts the action to that object, both on opening and on submission.
    prepare: Callable[[Any, Action, Values], Awaitable[Action]] | None = None
    run: Callable[[Any, dict[str, Any]], Awaitable[Any]] | None = None  # receives the parameters instead of the API
    # Takes the same parameters while the dialog is open, and changes nothing; see `consequences.py`.
    check: Callable[[Any, dict[str, Any]], Awaitable[list[Consequence]]] | None = None

    def __post_init__(self) -> None:
        object.__setattr__(self, "title", self.title or self.label)
        if self.immediate and (self.fields or self.dangerous or self.dialog.password):
            raise ValueError(f"the action {self.name} needs a dialog")

    def with_dialog(self, **changes: Any) -> Action:
        return replace(self, dialog=replace(self.dialog, **changes))
