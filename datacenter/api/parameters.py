"""A request's parameters: read from path, query and body, and made into the endpoint's `Parameters`, or refused.

Everything wrong is reported at once, keyed by the parameter's name. No value is repeated in a refusal.
"""

from __future__ import annotations

import re
import types
import typing
from functools import cache
from typing import Any
from urllib.parse import parse_qsl

import msgspec
from django.core.exceptions import RequestDataTooBig
from django.http import HttpRequest

from cluster.errors import InvalidInput
from cluster.formats.bounds import DIGITS_MAX, ERRORS_MAX, NUMBER_MAX
from cluster.message import Message
from datacenter.api.endpoint import Parameters

FIELDS_MAX = 100
TEXT_MAX, ITEMS_MAX = 16 << 10, 1024  # of a parameter whose type sets no length
HEADLINE = Message("Parameter verification failed.")
JSON = "application/json"
FORM = "application/x-www-form-urlencoded"
# How a number and a truth are written in a form.
SPELLINGS = {int: re.compile(r"-?[0-9]{1,18}"), bool: re.compile(r"[01]")}

Given = dict[str, Any]


class WrongBody(Exception):
    """A body the API does not read at all; the status says why."""

    def __init__(self, status: int, reason: str) -> None:
        super().__init__(reason)
        self.status = status
        self.reason = reason


class OutOfBounds(ValueError):
    """The value has the right type. The message continues a sentence that starts with the parameter's name."""


def given(request: HttpRequest, in_path: dict[str, str]) -> Given:
    """All parameters of a request by name. The same name twice with different values is refused, wherever it stands.

    Raises `InvalidInput`, `WrongBody`."""
    in_query = _pairs(request.META.get("QUERY_STRING", ""))
    in_query.pop("_dc", None)  # what browsers add to get past caches
    if request.method == "GET" and in_query.get("consistent") in ("0", "1"):
        del in_query["consistent"]  # of every read; seen to by datacenter/monotonic_reads.py
    merged: Given = dict(in_path)
    for source in (in_query, _body(request)):
        for name, value in source.items():
            if name in merged and _as_text(merged[name]) != _as_text(value):
                raise InvalidInput(HEADLINE, fields={name: "is given twice, with different values"})
            merged.setdefault(name, value)
    return merged


def read(kind: type[Parameters], values: Given) -> Any:
    """`values` as the endpoint's parameters. Raises `InvalidInput` with every field that is wrong."""
    known = fields_of(kind)
    wanted = types_of(kind)
    unknown = [name for name in values if name not in known]
    errors = dict.fromkeys(unknown[:ERRORS_MAX], "is not a parameter of this call")
    found: Given = {}
    for name, field in known.items():
        value = values.get(name)
        if value is None or (value == "" and _extra(wanted[name]).get("omitted_if_empty")):
            if field.required:
                errors[name] = Message("is required")
            continue
        try:
            found[field.name] = converted(value, wanted[name])
        except OutOfBounds as error:
            errors[name] = str(error)
        except ValueError:
            errors[name] = Message("must be {expected}", expected=Message.from_template(words(wanted[name]), {}))
    if errors:
        raise InvalidInput(HEADLINE, fields=errors)
    return kind(**found)


@cache
def fields_of(kind: type[Parameters]) -> dict[str, msgspec.structs.FieldInfo]:
    """By name on the wire."""
    return {field.encode_name: field for field in msgspec.structs.fields(kind)}


@cache
def types_of(kind: type[Parameters]) -> dict[str, Any]:
    """What each parameter must be, by its name on the wire."""
    hints = typing.get_type_hints(kind, include_extras=True)
    return {field.encode_name: _without_none(hints[field.name]) for field in msgspec.structs.fields(kind)}


def _body(request: HttpRequest) -> Given:
    declared = request.META.get("CONTENT_LENGTH") or "0"
    if request.method in ("GET", "DELETE"):
        if declared != "0":
            raise WrongBody(501, f"a {request.method} request takes no body")
        return {}
    content_type = request.content_type or FORM
    if not (body := body_of(request)):
        return {}
    if content_type not in (FORM, JSON):
        raise WrongBody(506, "the body must be a form or JSON")
    if content_type == JSON:
        return _json_object(body)
    try:
        return _pairs(body.decode("ascii"))
    except UnicodeDecodeError:
        raise InvalidInput(HEADLINE, fields={"_root": "the form is not percent-encoded"}) from None


def body_of(request: HttpRequest) -> bytes:
    """Raises `WrongBody`."""
    try:
        return request.body
    except RequestDataTooBig:
        raise WrongBody(413, "the body is too large") from None


def _json_object(body: bytes) -> Given:
    try:
        decoded = msgspec.json.decode(body, type=dict[str, Any])
    except (msgspec.MsgspecError, RecursionError, UnicodeDecodeError):
        raise InvalidInput(HEADLINE, fields={"_root": "the body is not a JSON object"}) from None
    return {
        name: list(map(_in_form, value)) if isinstance(value, list) else _in_form(value)
        for name, value in decoded.items()
    }


def _in_form(value: Any) -> Any:
    """A JSON number or boolean means the same as its digits in a form, whatever the parameter's type."""
    if isinstance(value, float) and not value.is_integer():
        return str(value)
    return str(int(value)) if isinstance(value, int | float) else value


def _pairs(text: str) -> Given:
    """A form or a query; a repeated name becomes a list."""
    try:
        pairs = parse_qsl(text, keep_blank_values=True, max_num_fields=FIELDS_MAX, errors="strict")
    except (ValueError, UnicodeDecodeError):
        raise InvalidInput(HEADLINE, fields={"_root": "the form cannot be read"}) from None
    found: Given = {}
    for name, value in pairs:
        if name not in found:
            found[name] = value
        elif isinstance(found[name], list):
            found[name].append(value)
        else:
            found[name] = [found[name], value]
    return found


def converted(value: Any, wanted: Any) -> Any:
    """Raises ValueError."""
    meta, extra = _meta(wanted), _extra(wanted)
    if isinstance(value, list) and extra.get("list"):
        value = _joined(value, extra.get("separator", ","))
    if isinstance(value, str) and typing.get_origin(wanted) is list:  # a name that a form has only once
        value = [value]
    spelling = SPELLINGS.get(_bare(wanted))
    if isinstance(value, str) and spelling is not None and not spelling.fullmatch(value):
        raise ValueError  # msgspec would also take 1e3, "true" and "null"
    found = msgspec.convert(value, wanted, strict=False)  # forms have only text: "1" is a number where one is due
    if meta is None or (meta.max_length is None and (meta.le is None or meta.ge is None)):
        _check_bounds(found)
    if (check := extra.get("check")) is not None and not check(found):
        raise ValueError
    return found


def _check_bounds(value: object) -> None:
    """For a type without bounds of its own."""
    if isinstance(value, int | float) and not abs(value) <= NUMBER_MAX:  # also NaN
        raise OutOfBounds(Message("must be a number of at most {limit} digits", limit=DIGITS_MAX))
    if isinstance(value, str) and len(value) > TEXT_MAX:
        raise OutOfBounds(Message("must have at most {limit} characters", limit=TEXT_MAX))
    if isinstance(value, list) and len(value) > ITEMS_MAX:
        raise OutOfBounds(Message("must have at most {count} entries", count=ITEMS_MAX))


def _joined(items: list[Any], separator: str) -> str:
    """Of a JSON array, or of a name that was repeated: proxmoxer sends a Python list so."""
    if not all(type(item) in (str, int) for item in items):
        raise ValueError
    return separator.join(map(str, items))


def words(wanted: Any) -> str:
    meta = _meta(wanted)
    if meta is not None and meta.description:
        return meta.description
    return {bool: "0 or 1", int: "a whole number", str: "text"}.get(_bare(wanted), "a value of the expected type")


def _meta(wanted: Any) -> msgspec.Meta | None:
    return next((each for each in getattr(wanted, "__metadata__", ()) if isinstance(each, msgspec.Meta)), None)


def _extra(wanted: Any) -> dict[str, Any]:
    return (meta.extra or {}) if (meta := _meta(wanted)) is not None else {}


def _bare(wanted: Any) -> Any:
    return getattr(wanted, "__origin__", wanted)


def _without_none(wanted: Any) -> Any:
    if typing.get_origin(wanted) in (typing.Union, types.UnionType):
        return next(each for each in typing.get_args(wanted) if each is not type(None))
    return wanted


def _as_text(value: Any) -> str:
    return value if isinstance(value, str) else repr(value)
