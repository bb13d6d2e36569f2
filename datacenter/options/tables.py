"""The tables of datacenter options, and a typed dialog for each option."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from functools import partial
from typing import Any, NamedTuple

from django.utils.translation import gettext
from django.utils.translation import gettext_noop as _

from cluster.errors import InvalidInput
from datacenter.api import internal_call
from datacenter.api.config.option_keys import FLAG, OPTIONS, Check, OneOf, Option
from datacenter.options.labels import APPLIED, STORED_ONLY, Input, Structured
from datacenter.options.metric_servers import METRIC_SERVERS
from datacenter.sheets.actions import MODIFY_CLUSTER, Action, ApiCall, Dialog
from datacenter.sheets.fields import Field, Layout
from datacenter.sheets.page import TablePage
from datacenter.sheets.tables import Column, TableView

Labels = Mapping[str, Input | Structured]
_OPTIONS = {**OPTIONS, "description": Option("", lambda _text: True)}
_URL_PASSWORD = re.compile(r"^(\w+://[^:/\s]*:)\S+@")
_YES_NO = {"0": _("No"), "1": _("Yes")}


class Control(NamedTuple):
    """A form field. `key` is its key in the option's property string, or empty for a plain option."""

    name: str
    key: str
    input: Input
    check: Check

    @property
    def words(self) -> Mapping[str, str]:
        return _YES_NO if self.check is FLAG else self.input.words


def _controls(name: str, labels: Input | Structured) -> list[Control]:
    option = _OPTIONS[name]
    if isinstance(labels, Input):
        return [Control(name, "", labels, option.check)]
    assert option.parts is not None
    return [Control(f"{name}_{key}", key, labels.inputs[key], option.parts[key]) for key in labels.inputs]


async def _rows(options: Labels, request: Any) -> list[dict[str, Any]]:
    stored = await internal_call.ask(request, "GET", "/cluster/options")
    return [_row(name, labels, stored.get(name)) for name, labels in options.items()]


def _row(name: str, labels: Input | Structured, stored: Any) -> dict[str, Any]:
    """Also holds the initial values of the option's dialog."""
    if isinstance(stored, str):
        stored = _OPTIONS[name].parts_of(stored) or stored
    values, shown = {}, []
    for control in _controls(name, labels):
        value = (stored.get(control.key) if isinstance(stored, dict) else None) if control.key else stored
        if text := _text(value, control):
            values[control.name] = text
            text = _URL_PASSWORD.sub(r"\1**********@", text)
            shown.append((control.input.label if control.key else "", control.words.get(text, ""), text))
    if stored and not shown:  # the file holds an invalid value
        shown = [("", "", str(stored))]
    cell = {"template": "options/_value.html", "parts": shown, "default": labels.default}
    cell["notes"] = values.get("description", "")
    return {"option": name, "label": labels.label, "value": cell, **values}


def _text(value: Any, control: Control) -> str:
    text = ";".join(value) if isinstance(value, list) else "" if value is None else str(value)
    return text.replace(";", ", ") if control.input.is_list else text


def _field(name: str, control: Control) -> Field:
    spec = control.input
    common: dict[str, Any] = {"hint": spec.hint, "layout": Layout(advanced=spec.advanced), "parameter": name}
    if isinstance(control.check, OneOf):
        choices = ((word, control.words.get(word, word)) for word in control.check.words)
        return Field(control.name, spec.label, "choice", choices=(("", _("Default")), *choices), **common)
    return Field(control.name, spec.label, spec.kind, placeholder=spec.default, **common)


def _parameters(name: str, controls: list[Control], values: dict[str, Any]) -> dict[str, Any]:
    """Raises InvalidInput with every invalid field. An empty dialog restores the default."""
    given = list(_given(controls, values))
    if errors := {control.name: error for control, text in given if (error := _error(control, text))}:
        raise InvalidInput("invalid option", fields=errors)
    text = ",".join(f"{control.key}={text}" if control.key else text for control, text in given)
    return {name: text} if text else {"delete": name}


def _given(controls: list[Control], values: dict[str, Any]) -> Iterator[tuple[Control, str]]:
    for control in controls:
        text = values.get(control.name, "")
        if control.input.is_list:
            text = ";".join(re.findall(r"[^\s,;]+", text))
        if text:
            yield control, text


def _error(control: Control, text: str) -> str:
    if not control.check(text):
        return gettext(control.input.expected or _("Invalid value."))
    return gettext("Commas are not allowed.") if control.key and "," in text else ""


def _edit(name: str, labels: Input | Structured, intro: str) -> Action:
    controls = _controls(name, labels)
    return Action(
        f"edit-{name}",
        _("Edit"),
        ApiCall("PUT", "/cluster/options", convert=partial(_parameters, name, controls)),
        title=labels.label,
        fields=tuple(_field(name, control) for control in controls),
        keys=("option",),
        dialog=Dialog(intro=intro, template="options/_dialog.html"),
        applies=lambda row: row["option"] == name,
        guard=MODIFY_CLUSTER,
    )


def _table(name: str, title: str, options: Labels, intro: str = "") -> TableView:
    return TableView(
        name,
        title,
        columns=(Column("label", _("Option"), "label"), Column("value", _("Value"), "template")),
        rows=partial(_rows, options),
        row_actions=tuple(_edit(name, labels, intro) for name, labels in options.items()),
        intro=intro,
        compact=True,
    )


GENERAL = _table("options", _("General"), APPLIED)
COMPATIBILITY = _table(
    "compatibility",
    _("Compatibility"),
    STORED_ONLY,
    _("These options are stored for Proxmox VE API clients. Quire does not apply them."),
)
PAGE = TablePage("options", _("Options"), (GENERAL, METRIC_SERVERS, COMPATIBILITY))
