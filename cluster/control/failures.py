"""Converts a `QuireError` to plain data and back, for the control socket, peers and worker processes.

The data is untrusted: a missing or mistyped value is replaced by a default.
"""

from __future__ import annotations

import errno
from collections.abc import Iterator
from typing import Any

from cluster import message_table
from cluster.errors import CorosyncError, OutcomeUnknown, QuireError, StoreRefusal

# The extra attributes of some error classes.
FACTS = ("errno", "revision", "request_id", "call", "status")


def _family(root: type[QuireError]) -> Iterator[type[QuireError]]:
    yield root
    for child in root.__subclasses__():
        yield from _family(child)


# A subclass without a code of its own travels as its parent.
CLASSES: dict[str, type[QuireError]] = {each.code: each for each in _family(QuireError) if "code" in vars(each)}


def to_wire(error: QuireError) -> dict[str, Any]:
    plain: dict[str, Any] = {
        "code": error.code,
        "message": str.__str__(error.message),
        "fields": {name: str.__str__(reason) for name, reason in error.fields.items()},
        "http_status": error.http_status,
        **message_table.table([error.message, *error.fields.values()]),
    }
    plain.update((fact, getattr(error, fact)) for fact in FACTS if hasattr(error, fact))
    return plain


def from_wire(plain: object) -> QuireError:
    """The error the other side raised; an unknown code becomes a plain `QuireError` with its message."""
    given = message_table.restore(plain) if isinstance(plain, dict) else {}
    message = _text(given, "message") or "The daemon returned an error without a message."
    fields = given.get("fields")
    error = _of_class(CLASSES.get(_text(given, "code"), QuireError), message, given)
    error.fields = {str(name): str(reason) for name, reason in fields.items()} if isinstance(fields, dict) else {}
    return error


def _of_class(kind: type[QuireError], message: str, given: dict[Any, Any]) -> QuireError:
    if issubclass(kind, StoreRefusal):
        number = given.get("errno")
        return kind(number if isinstance(number, int) else errno.EIO, message, _revision(given.get("revision")))
    if issubclass(kind, OutcomeUnknown):
        return kind(message, _text(given, "request_id"))
    if issubclass(kind, CorosyncError):
        return kind(_text(given, "call"), _text(given, "status"))
    return kind(message)


def _revision(given: object) -> tuple[int, int] | None:
    match given:
        case [int(epoch), int(index)]:
            return epoch, index
    return None


def _text(given: dict[Any, Any], name: str) -> str:
    value = given.get(name)
    return value if isinstance(value, str) else ""
