"""What a sheet is made of: columns, rows, and acts, each a dialog with fields that becomes one call of the API.

Only descriptions; `forms.py` reads what was typed, `views.py` shows and acts. Which sheets there are is said in the
room of each page (`datacenter/permissions/`, `datacenter/account/`).
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Literal

from datacenter.sheets.own import Own

Values = Mapping[str, Any]
Choices = tuple[tuple[str, str], ...]  # value and words
ChoiceSource = Callable[[Any], Awaitable[dict[str, Choices]]]  # takes the request
Kind = Literal[
    "text", "password", "check", "choice", "several", "moment", "area", "hidden", "number", "asked",
    "order",  # like "several", but the user also sorts the choices
    "info",  # displays its value and submits nothing
]  # fmt: skip
Shape = Literal[
    "text", "name", "words", "message", "flag", "moment", "tags", "usage", "places", "size", "branch", "rule",
    "drawn",  # by the template that the value names as its `template`
]  # fmt: skip


@dataclass(frozen=True, slots=True)
class Field:
    """`name` is the API's parameter. An `optional` one that is left empty is not sent. `choices` names what the sheet's
    `choices` gives, or says them. `asked` is one that a
    fragment brings along. What may stand in it is for the API to say, in its own words."""

    name: str
    label: str
    kind: Kind = "text"
    hint: str = ""
    optional: bool = False
    choices: str | Choices = ()
    value: Any = ""  # to begin with
    autocomplete: str = "off"
    suggests: str | Choices = ""  # choices one may take or leave
    advanced: bool = False  # has a good value: it is folded away
    beside: bool = False  # short: it shares a row with those next to it
    placeholder: str = ""
    required: bool = False
    group: str = ""  # the heading of consecutive fields
    when: tuple[str, ...] = ()  # an earlier field's name, then the values for which this field is shown and submitted
    parameter: str = ""  # the API parameters whose errors appear here: `net0`, or `net0.tag` for one of its options
    presets: Mapping[str, Values] | None = None  # by choice, the values of other fields that the user has not edited
    reload: tuple[str, ...] = ()  # the label of a button that replaces the choices, and the name of its view
    needs_choices: bool = False  # left out of the dialog if there are none

    @property
    def row(self) -> str:
        """Neighbours of the same sort share a row; a checkbox does not line up with a labelled input."""
        return "" if not self.beside else "checks" if self.kind == "check" else "inputs"


@dataclass(frozen=True, slots=True)
class Column:
    key: str
    label: str
    shape: Shape = "text"


@dataclass(frozen=True, slots=True)
class Act:
    """`keys` are the row's values that say which one is meant; `given` makes what was typed into parameters.
    `confirms` names the parameter of the caller's own password. `shows` is a template for the answer, where there is
    more to it than that it worked, put in the place `into`; `leaves` is where to go afterwards, when the session has
    ended by it. `template` is for dialogs that show more than fields. `applies` says for which rows there is such an
    act at all, `may` who may, `why` what it takes. `plan` names the view that says what the act would do as the
    fields stand; `fill` may bring choices of its own."""

    name: str
    label: str
    title: str
    method: str
    path: str
    fields: tuple[Field, ...] = ()
    keys: tuple[str, ...] = ()
    lead: str = ""
    icon: str = ""
    dangerous: bool = False
    confirms: str = ""
    shows: Callable[[Any], str] = lambda answer: ""
    into: str = "#dialog-slot"
    leaves: str = ""
    template: str = "sheets/_dialog.html"
    runs_at_once: bool = False  # a test that starts when its dialog opens, and may take two minutes
    fixed: Values | None = None
    given: Callable[[dict[str, Any]], dict[str, Any]] | None = None
    fill: Callable[[Any, Values], Awaitable[Values]] | None = None
    applies: Callable[[Values], bool] = lambda row: True
    may: Callable[[Own, Values], bool] = lambda own, row: True
    why: str = ""
    plan: str = ""
    submit: str = ""  # the label of the submit button, if it differs from `label`
    menu: str = ""  # above a table, acts with the same `menu` share one drop-down button with that label
    offered: Callable[[Sequence[Values]], bool] = lambda rows: True  # above a table, whether its rows call for it
    opens_task: bool = False  # the call returns a UPID, and the task's window replaces the dialog
    prominent: bool = False  # in a row, always a button and never in the menu
    # Builds the act for one object, both when the dialog opens and when it is submitted. Takes the request and the act.
    prepare: Callable[[Any, Act, Values], Awaitable[Act]] | None = None
    # Replaces the single API call. Takes the request and the submitted values.
    run: Callable[[Any, dict[str, Any]], Awaitable[Any]] | None = None


@dataclass(frozen=True, slots=True)
class Link:
    """Of a row: to `start` and the row's value `key`; `apart` opens a tab of its own."""

    label: str
    start: str
    key: str
    apart: bool = False


async def no_choices(_request: Any) -> dict[str, Choices]:
    return {}


async def _no_notes(_request: Any, _own: Own) -> list[str]:
    return []


@dataclass(frozen=True, slots=True)
class Sheet:
    """`rows` are those the caller may see; `of_row` acts stand at each, the others above the list. `notes` are
    sentences about the file behind it, `noted` the words before them."""

    name: str
    title: str
    icon: str
    columns: tuple[Column, ...]
    rows: Callable[[Any], Awaitable[list[dict[str, Any]]]]
    empty: tuple[str, str]  # a headline, and what to do; without these an empty sheet is not shown
    acts: tuple[Act, ...] = ()
    of_row: tuple[Act, ...] = ()
    choices: ChoiceSource = no_choices
    lead: str = ""
    links: tuple[Link, ...] = ()
    notes: Callable[[Any, Own], Awaitable[list[str]]] = _no_notes
    noted: str = ""
    sortable: bool = False  # by a click on a column's header
    compact: bool = False  # a list of settings: one button in each row, and no column labels on a phone
    alone: bool = False  # the page's heading has its title and its acts

    def act(self, name: str) -> Act | None:
        return next((each for each in (*self.acts, *self.of_row) if each.name == name), None)
