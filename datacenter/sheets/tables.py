"""Declares a table view: its columns, the source of its rows, and its actions."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from typing import Any, Literal

from datacenter.sheets.actions import Action
from datacenter.sheets.fields import Choices
from datacenter.sheets.privileges import Privileges

TILES = "components/_sheet_tiles.html"  # for a view with a single row
ChoiceSource = Callable[[Any], Awaitable[dict[str, Choices]]]  # takes the request
Format = Literal[
    "text",  # verbatim
    "name",  # an identifier, in monospace
    "label",  # a text marked with `_`, translated
    "message",  # a `Message` from the daemon, translated
    "flag",  # Yes for any true value, else No
    "datetime",  # Unix time; 0 is Never
    "size",  # bytes
    "tags",  # a list, or comma-separated text
    "template",  # a dict, rendered as `value` by the template in its "template" entry; see datacenter/cells.py
    "usage", "places", "branch",  # specific to the storage and snapshot tables
]  # fmt: skip


@dataclass(frozen=True, slots=True)
class Column:
    key: str  # into the row, which may lack it
    label: str
    format: Format = "text"


@dataclass(frozen=True, slots=True)
class EmptyState:
    """Displayed in place of a table without rows. Without a title, such a table is hidden."""

    icon: str = ""
    title: str = ""
    hint: str = ""


@dataclass(frozen=True, slots=True)
class Link:
    """A button in each row that leads to `prefix` + `row[key]`."""

    label: str
    prefix: str
    key: str


@dataclass(frozen=True, slots=True)
class Notes:
    """Warnings above the table. `load` takes the request, and runs after the rows are loaded."""

    load: Callable[[Any, Privileges], Awaitable[list[str]]]
    heading: str = ""


@dataclass(frozen=True, slots=True)
class Tip:
    """A sentence below the table, with a link to a related page. It is displayed if `applies(privs, rows)`."""

    text: str
    label: str
    view: str  # URL name
    applies: Callable[[Privileges, list[dict[str, Any]]], bool]


@dataclass(frozen=True, slots=True)
class TableView:
    name: str  # in URLs and element IDs; unique within the page
    title: str
    columns: tuple[Column, ...]
    rows: Callable[[Any], Awaitable[list[dict[str, Any]]]]  # takes the request; rows must be JSON-serializable
    empty: EmptyState = EmptyState()
    actions: tuple[Action, ...] = ()  # above the table
    row_actions: tuple[Action, ...] = ()
    choices: ChoiceSource | None = None  # called when a dialog opens whose fields name their choices
    intro: str = ""  # a paragraph above the table
    links: tuple[Link, ...] = ()
    notes: Notes | None = None
    tip: Tip | None = None
    sortable: bool = False
    compact: bool = False  # a list of settings: one button in each row, and no column labels on a phone
    template: str = ""  # renders the whole view in place of the table, such as TILES
    headless: bool = False  # set by `TablePage` if the page's header displays the title and the actions

    def action(self, name: str) -> Action | None:
        return next((each for each in (*self.actions, *self.row_actions) if each.name == name), None)
