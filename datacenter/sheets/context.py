"""Binds tables, actions and fields to the current data and user, as input for `templates/sheets/`."""

from __future__ import annotations

import hashlib
from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import Any

from cluster import codec
from datacenter.sheets import forms
from datacenter.sheets.actions import Action
from datacenter.sheets.fields import Choices, Field, Values
from datacenter.sheets.privileges import Privileges
from datacenter.sheets.tables import TableView, Tip

EMPTY: Values = {}
ROW_BUTTONS_MAX = 2  # a row with more actions has one button and an overflow menu


@dataclass(frozen=True, slots=True)
class BoundAction:
    action: Action
    allowed: bool
    query: Values  # the row's keys, for the dialog's URL


@dataclass(frozen=True, slots=True)
class BoundRow:
    id: str
    name: str  # identifies the menu to screen readers
    values: Values
    buttons: list[BoundAction]
    menu: list[BoundAction]


@dataclass(frozen=True, slots=True)
class BoundTable:
    view: TableView
    url: str  # each dialog is at URL/ACTION
    actions: list[BoundAction]
    rows: list[BoundRow]
    notes: list[str]
    etag: str
    tip: Tip | None = None


@dataclass(slots=True)
class BoundField:
    field: Field
    value: Any
    choices: Choices
    suggestions: Choices
    hidden: bool = False
    autofocus: bool = False

    def submitted_value(self) -> str:
        """The value that the browser submits if the user changes nothing."""
        if self.field.kind == "check":
            return "1" if self.value else "0"
        if self.field.kind == "choice" and self.choices and self.value not in dict(self.choices):
            return self.choices[0][0]
        return str(self.value)


def etag_of(content: Any) -> str:
    """A hash of a page's content. The page reloads with `?mark=ETAG`, and receives 204 if nothing has changed."""
    return hashlib.sha256(codec.to_json(content)).hexdigest()[:16]


async def bind_table(request: Any, table: TableView, privs: Privileges, url: str, scope: Values = EMPTY) -> BoundTable:
    """Load the `table` of sheets/_table.html. `scope` identifies the page's node or guest, if it has one."""
    rows = await table.rows(request)
    notes = await table.notes.load(request, privs) if table.notes else []
    visible = (action for action in table.actions if action.applies(scope) and action.button.visible(rows))
    actions = [bind_action(action, privs, scope) for action in visible]
    bound_rows = [_bind_row(table, privs, row, id_) for row, id_ in zip(rows, _row_ids(table, rows), strict=True)]
    tip = table.tip if table.tip and table.tip.applies(privs, rows) else None
    return BoundTable(table, url, actions, bound_rows, notes, etag_of([rows, notes]), tip)


def bind_action(action: Action, privs: Privileges, row: Values) -> BoundAction:
    return BoundAction(action, action.guard.allows(privs, row), forms.keys_of(action, row))


def _bind_row(table: TableView, privs: Privileges, row: Values, id_: str) -> BoundRow:
    actions = [bind_action(action, privs, row) for action in table.row_actions if action.applies(row)]
    if len(actions) <= (1 if table.compact else ROW_BUTTONS_MAX):
        return BoundRow(id_, "", row, actions, [])
    primary = next((each for each in actions if not each.action.dangerous and not each.action.button.prominent), None)
    buttons = [each for each in actions if each.action.button.prominent or each is primary]
    menu = [each for each in actions if not each.action.button.prominent and each is not primary]
    name = " ".join(map(str, menu[0].query.values())) if menu else ""
    return BoundRow(id_, name, row, buttons, menu)


def _row_ids(table: TableView, rows: Sequence[Values]) -> Iterator[str]:
    """IDs that survive a live update, so that the focus and an open menu stay in their row."""
    keys = next((each.keys for each in table.row_actions if each.keys), [column.key for column in table.columns[:1]])
    seen: Counter[str] = Counter()
    for row in rows:
        digest = etag_of([str(row.get(key)) for key in keys])[:8]
        seen[digest] += 1
        yield f"{table.name}-{digest}-{seen[digest]}"


def bind_fields(action: Action, values: Values, named_choices: Values) -> list[BoundField]:
    """The `fields` of sheets/_fields.html. The first visible input receives the focus."""
    candidates = (_bind_field(field, values, named_choices) for field in action.fields)
    bound = {each.field.name: each for each in candidates if each.choices or not each.field.select.hide_if_empty}
    fields = [field for field in action.fields if field.name in bound]
    visible = forms.visible_values(fields, lambda field: bound[field.name].submitted_value())
    inputs = (each for each in fields if each.kind not in ("hidden", "custom", "info") and not each.layout.advanced)
    first = next((each.name for each in inputs if each.name in visible), None)
    for name, each in bound.items():
        each.hidden, each.autofocus = name not in visible, name == first
    return list(bound.values())


def _bind_field(field: Field, values: Values, named_choices: Values) -> BoundField:
    choices = {**values, **named_choices}.get(field.choices, ()) if isinstance(field.choices, str) else field.choices
    suggestions = named_choices.get(field.suggestions, ()) if isinstance(field.suggestions, str) else field.suggestions
    value = forms.initial_value(field, values)
    if field.kind == "order":
        choices = sorted(choices, key=lambda choice: value.index(choice[0]) if choice[0] in value else len(value))
    return BoundField(field, value, tuple(choices), suggestions)
