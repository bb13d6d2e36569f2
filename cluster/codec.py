"""Encoding with msgspec, which by itself refuses a `Message`.

`to_json` and `to_msgpack` write a message as its English text. `pack_json` and `pack_msgpack` also add the table of
`message_table.py`, from which `unpack_json` and `unpack_msgpack` rebuild the messages.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, TypeVar, overload

import msgspec

from cluster import message_table
from cluster.message import Message

T = TypeVar("T")
TABLE_MARK = message_table.KEY.encode()


def english(value: object) -> str:
    """The `enc_hook` of every encoder."""
    if isinstance(value, Message):
        return str.__str__(value)
    raise TypeError(f"Cannot encode {type(value).__name__}")


to_json = msgspec.json.Encoder(enc_hook=english).encode
to_msgpack = msgspec.msgpack.Encoder(enc_hook=english).encode


def to_builtins(value: object) -> Any:
    """Dataclasses and structs as dicts and lists. Messages stay messages."""
    return msgspec.to_builtins(value, builtin_types=(Message,))


class _Collector(list[str]):
    """An `enc_hook` that remembers the messages."""

    def __call__(self, value: Any) -> str:
        self.append(value)
        return english(value)


def pack(record: object) -> Any:
    """A dict, dataclass or struct as plain data with its table; for a list or tuple, each item with its own.

    Every reader must ignore an extra key or element: no `forbid_unknown_fields`, and no `dict[str, Record]`."""
    if isinstance(record, list | tuple):
        return [pack(item) for item in record]
    found = _Collector()
    plain = msgspec.to_builtins(record, builtin_types=(bytes,), enc_hook=found)
    if not found or isinstance(plain, str):
        return plain
    table = message_table.table(found)
    return plain | table if isinstance(plain, dict) else [*plain, table]


def unpack(document: object) -> Any:
    """The reverse of `pack` for a dict."""
    return message_table.restore(document) if isinstance(document, dict) and message_table.KEY in document else document


def pack_json(record: object) -> bytes:
    return _packed(msgspec.json.encode, record)


def pack_msgpack(record: object, size_max: int | None = None) -> bytes:
    """A record that fits in `size_max` bytes only without its table is encoded in English."""
    data = _packed(msgspec.msgpack.encode, record)
    return data if size_max is None or len(data) <= size_max else to_msgpack(record)


def _packed(encode: Callable[..., bytes], record: object) -> bytes:
    found = _Collector()
    data = encode(record, enc_hook=found)
    return encode(pack(record)) if found else data


@overload
def unpack_json(data: bytes | str, kind: type[T], *, strict: bool = True) -> T: ...
@overload
def unpack_json(data: bytes | str) -> Any: ...
def unpack_json(data: bytes | str, kind: Any = Any, *, strict: bool = True) -> Any:
    """Like `msgspec.json.decode`, and raises the same errors."""
    if TABLE_MARK not in (data.encode() if isinstance(data, str) else data):
        return msgspec.json.decode(data, type=kind, strict=strict)
    return msgspec.convert(_restored(msgspec.json.decode, data), kind, strict=strict, str_keys=True)


def unpack_msgpack(data: bytes, decoder: msgspec.msgpack.Decoder[T]) -> T:
    """Like `decoder.decode`, and raises the same errors."""
    if TABLE_MARK not in data:
        return decoder.decode(data)
    record: T = msgspec.convert(_restored(msgspec.msgpack.decode, data), decoder.type, builtin_types=(bytes,))
    return record


def _restored(decode: Callable[[Any], object], data: bytes | str) -> object:
    try:
        return message_table.restore(decode(data))
    except (RecursionError, TypeError) as error:  # TypeError: a MessagePack key that is not hashable
        raise msgspec.DecodeError(str(error)) from None
