"""Declares the input fields of a dialog. The API validates their values."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any, Literal

Values = Mapping[str, Any]
Choices = tuple[tuple[str, str], ...]  # (value, label)
Kind = Literal[
    "text", "textarea", "password", "number", "hidden",
    "check",  # a checkbox; submits "1" or "0"
    "choice",  # a drop-down list
    "multiple",  # a checkbox for each choice; submits a comma-separated list
    "order",  # like "multiple", but the user also sorts the choices
    "datetime",  # entered in the browser's zone (times.js); submits Unix time, or "0" if empty
    "info",  # displays its value and submits nothing
    "custom",  # submitted like "text", but rendered by the dialog's own template
]  # fmt: skip


@dataclass(frozen=True, slots=True)
class Layout:
    inline: bool = False  # shares a row with adjacent inline fields
    advanced: bool = False  # in the collapsed Advanced section
    group: str = ""  # a heading that consecutive fields share


INLINE, ADVANCED, ADVANCED_INLINE = Layout(inline=True), Layout(advanced=True), Layout(inline=True, advanced=True)


@dataclass(frozen=True, slots=True)
class Select:
    """Additional behaviour of a "choice" field."""

    presets: Mapping[str, Values] | None = None  # by choice, values for other fields that the user has not edited
    reload: tuple[str, ...] = ()  # the label of a button that reloads the choices, and its view's URL name
    hide_if_empty: bool = False


@dataclass(frozen=True, slots=True)
class Field:
    name: str  # the API parameter, and the key of the initial value in the row
    label: str
    kind: Kind = "text"
    hint: str = ""
    value: Any = ""  # the initial value if the row has none
    placeholder: str = ""
    required: bool = False  # an empty value is refused before the API call
    optional: bool = False  # an empty value is omitted; by default it is sent as "", which clears most settings
    choices: str | Choices = ()  # a string is a key into `TableView.choices`, the row or `Dialog.load`
    suggestions: str | Choices = ""  # completions for a text field; a string is a key into `TableView.choices`
    autocomplete: str = "off"  # the HTML attribute
    when: tuple[str, ...] = ()  # an earlier field's name, then the values for which this field is shown and submitted
    parameter: str = ""  # other API parameters whose errors appear here: `net0`, or `net0.tag` for one of its options
    layout: Layout = Layout()
    select: Select = Select()

    @property
    def row(self) -> str:
        """Adjacent fields with the same result share a row. A checkbox does not line up with a labelled input."""
        return "" if not self.layout.inline else "checks" if self.kind == "check" else "inputs"
