"""The messages of the control socket. No I/O.

A client sends `{id, request}`, optionally with the user's ticket or token in `by`, or `{id, cancel: true}`. The daemon
returns `{id, result, stamp}`, `{id, error}`, or for a stream several `{id, item}` and then `{id, end: true}`. The
client counts IDs from 1; 0 refers to the connection. A cancelled ID gets no further message.
"""

from __future__ import annotations

import importlib
import pkgutil
import re
from collections.abc import Iterator
from typing import Any

import msgspec

from cluster import codec, control
from cluster.control import failures
from cluster.control.framing import FRAME_SIZE_MAX, frame
from cluster.control.request import Request
from cluster.control.responses import Stamp
from cluster.errors import InvalidInput, QuireError
from cluster.secret import Secret, hidden, revealed

CONNECTION = 0
NAME_LENGTH_MAX = 64
# msgspec raises the last three for invalid UTF-8, unhashable keys and deep nesting.
UNREADABLE = (msgspec.MsgspecError, ValueError, TypeError, RecursionError)
# How msgspec names the place of a fault.
UNKNOWN_FIELD = re.compile(r"unknown field `([^`]*)`")
MISSING_FIELD = re.compile(r"required field `([^`]*)`")
PLACE = re.compile(r" - at .*?`\$\.(\w+)")


class Envelope(msgspec.Struct, forbid_unknown_fields=True):
    """An undecoded request, or a cancellation."""

    id: int
    request: msgspec.Raw = msgspec.Raw()
    by: Secret = Secret()
    cancel: bool = False


class Response(msgspec.Struct):
    """Exactly one of `result`, `error`, `item` and `end` is set."""

    id: int
    result: Any = msgspec.UNSET
    error: Any = msgspec.UNSET
    item: Any = msgspec.UNSET
    end: bool = False
    stamp: Stamp = Stamp()


def _subclasses(root: type[Request]) -> Iterator[type[Request]]:
    for child in root.__subclasses__():
        yield child
        yield from _subclasses(child)


for _module in pkgutil.iter_modules(control.__path__):
    if _module.name.endswith("_requests"):
        importlib.import_module(f"{control.__name__}.{_module.name}")
REQUESTS: dict[str, type[Request]] = {str(each.__struct_config__.tag): each for each in _subclasses(Request)}

_envelopes = msgspec.msgpack.Decoder(Envelope, dec_hook=hidden)
_responses = msgspec.msgpack.Decoder(Response)
_plain = msgspec.msgpack.Decoder()
_encode = codec.to_msgpack
_encode_request = msgspec.msgpack.Encoder(enc_hook=revealed).encode  # only requests may contain a Secret


# --- a client's side --------------------------------------------------------------------------------------------------


def request_frame(number: int, request: Request, by: Secret | None = None) -> bytes:
    """Raises `InvalidInput` when the request is larger than a frame may be, or a number exceeds 64 bits."""
    envelope = {"id": number, "request": request, "by": by} if by else {"id": number, "request": request}
    try:
        return frame(_encode_request(envelope))
    except OverflowError:
        raise InvalidInput("A number in the request is too large.") from None


def plain_request(request: Request) -> dict[str, Any]:
    plain: dict[str, Any] = msgspec.to_builtins(request, builtin_types=(bytes,), enc_hook=revealed)
    return plain


def cancel_frame(number: int) -> bytes:
    return frame(_encode({"id": number, "cancel": True}))


def read_response(payload: bytes) -> Response:
    try:
        return codec.unpack_msgpack(payload, _responses)
    except UNREADABLE:
        raise InvalidInput("The daemon sent a message that cannot be read.") from None


# --- the daemon's side ------------------------------------------------------------------------------------------------


def read_envelope(payload: bytes) -> Envelope:
    """An invalid envelope closes the connection, whereas an invalid request gets an error under its ID."""
    try:
        envelope = _envelopes.decode(payload)
    except UNREADABLE:
        raise InvalidInput("The message is not a request: it needs an id, and a request or cancel.") from None
    if envelope.id <= CONNECTION or bool(memoryview(envelope.request)) is envelope.cancel:
        raise InvalidInput("The message is not a request: it needs an id from 1 on, and a request or cancel.")
    return envelope


def read_request(raw: msgspec.Raw) -> Request:
    """Raises `InvalidInput` naming the method or the field that is wrong; never repeats a value."""
    try:
        kind = _kind(_plain.decode(raw))
        request: Request = msgspec.msgpack.decode(raw, type=kind, dec_hook=hidden)
        return request
    except msgspec.ValidationError as error:
        raise _at_field(str(error)) from None
    except UNREADABLE:
        raise InvalidInput("The request cannot be read.") from None


def result_frame(number: int, result: Any, stamp: Stamp | None = None) -> bytes:
    message = {"id": number, "result": result, "stamp": stamp} if stamp else {"id": number, "result": result}
    return frame(codec.pack_msgpack(message, FRAME_SIZE_MAX))


def item_frame(number: int, item: Any) -> bytes:
    return frame(codec.pack_msgpack({"id": number, "item": item}, FRAME_SIZE_MAX))


def end_frame(number: int) -> bytes:
    return frame(_encode({"id": number, "end": True}))


def error_frame(number: int, error: QuireError) -> bytes:
    return frame(_encode({"id": number, "error": failures.to_wire(error)}))


def _kind(plain: object) -> type[Request]:
    method = plain.get("method") if isinstance(plain, dict) else None
    if not isinstance(method, str):
        reason = "A request names its method."
        raise InvalidInput(reason, fields={"method": reason})
    if method not in REQUESTS:
        reason = f"There is no method {method[:NAME_LENGTH_MAX]!r}."
        raise InvalidInput(reason, fields={"method": reason})
    return REQUESTS[method]


def _at_field(text: str) -> InvalidInput:
    if found := UNKNOWN_FIELD.search(text):
        name, reason = found[1][:NAME_LENGTH_MAX], "There is no such field in this request."
    elif found := MISSING_FIELD.search(text):
        name, reason = found[1], "This field is missing."
    else:
        found = PLACE.search(text)
        name, reason = found[1] if found else "request", text.partition(" - at ")[0].replace("`", "") + "."
    return InvalidInput(f"{name}: {reason}", fields={name: reason})
