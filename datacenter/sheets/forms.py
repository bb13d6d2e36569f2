"""Converts between a dialog's form and the API: initial values, submitted parameters and field errors."""

from __future__ import annotations

import calendar
import time
from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Any

from django.http import QueryDict
from django.utils.translation import gettext

from cluster.errors import Conflict, InvalidInput
from cluster.message import Message, joined
from datacenter.sheets.actions import Action
from datacenter.sheets.fields import Field, Values

VALUE_CHARS_MAX = 65536
DATETIME_FORMAT = "%Y-%m-%dT%H:%M"


class PartlyDone(Conflict):
    """The dialog's fields get the `remaining` values, so that submitting it again repeats nothing."""

    def __init__(self, message: str, remaining: Mapping[str, str]) -> None:
        super().__init__(message)
        self.remaining = remaining


def read(action: Action, form: QueryDict) -> dict[str, Any]:
    """The API parameters for a submitted form. Raises InvalidInput with the fields that are missing or malformed."""
    params: dict[str, Any] = dict(action.call.fixed or {})
    params.update({key: form.get(key, "")[:VALUE_CHARS_MAX] for key in action.keys})
    values = visible_values(action.fields, lambda field: _submitted_value(field, form))
    if missing := [field.name for field in action.fields if field.required and values.get(field.name) == ""]:
        raise InvalidInput("missing input", fields=dict.fromkeys(missing, gettext("This field is required.")))
    for field in action.fields:
        if field.kind != "info" and field.name in values and (values[field.name] != "" or not field.optional):
            params[field.name] = values[field.name]
    if action.dialog.password and form.get(action.dialog.password):
        params[action.dialog.password] = form[action.dialog.password]
    return action.call.convert(params) if action.call.convert else params


def visible_values(fields: Iterable[Field], value_of: Callable[[Field], str]) -> dict[str, str]:
    """The values of the fields whose `when` holds. static/js/forms.js applies the same rule while the user types."""
    values: dict[str, str] = {}
    for field in fields:
        if not field.when or values.get(field.when[0]) in field.when[1:]:
            values[field.name] = value_of(field)
    return values


def errors_by_field(fields: Sequence[Field], errors: Mapping[str, str]) -> dict[str, str]:
    """Move each of the API's errors to the field that caused it. An error without such a field keeps its name."""
    names = {field.name for field in fields if field.kind != "hidden"}
    by_parameter = {parameter: field.name for field in reversed(fields) for parameter in field.parameter.split()}
    found: dict[str, list[str]] = {}
    for parameter, reasons in errors.items():
        owners = (each.name for each in fields if each.parameter.partition(".")[0] == parameter)
        fallback = parameter if parameter in names else by_parameter.get(parameter) or next(owners, parameter)
        name = fallback
        # A property string reports its options as "tag must be …; rate must be …".
        for reason in _split(reasons, "; "):
            option, *rest = _split(reason, " ")
            if owner := by_parameter.get(f"{parameter}.{option}"):
                name, reason = owner, joined(rest)
            found.setdefault(name, []).append(reason)
    return {name: joined(reasons, "; ") for name, reasons in found.items()}


def _split(text: str, separator: str) -> list[str]:
    """The reverse of `joined`. Any other message stays whole, so that it can be translated."""
    if not isinstance(text, Message):
        return text.split(separator)
    is_joined = text.template == separator.join(f"{{{name}}}" for name in text.params)
    return list(text.params.values()) if is_joined else [text]


def _submitted_value(field: Field, form: QueryDict) -> str:
    text = form.get(field.name, "")[:VALUE_CHARS_MAX]
    if field.kind == "check":
        return "1" if text else "0"
    if field.kind in ("multiple", "order"):
        return ",".join(form.getlist(field.name))
    if field.kind == "datetime":
        return _unix_time(field, text)
    return text if field.kind in ("password", "textarea", "hidden") else text.strip()


def _unix_time(field: Field, text: str) -> str:
    """Parse a datetime-local input as UTC. The API takes 0 for "never"."""
    try:
        return str(calendar.timegm(time.strptime(text, DATETIME_FORMAT))) if text else "0"
    except (ValueError, OverflowError):
        raise InvalidInput("no time", fields={field.name: gettext("Enter a date and a time.")}) from None


def initial_value(field: Field, values: Values) -> Any:
    value = values.get(field.name, field.value)
    if field.kind == "datetime":
        return time.strftime(DATETIME_FORMAT, time.gmtime(int(value))) if value else ""
    if field.kind in ("multiple", "order"):
        return [each for each in value.split(",") if each] if isinstance(value, str) else list(value)
    return value


def keys_of(action: Action, values: Values) -> Values:
    return {key: values.get(key, "") for key in action.keys}
