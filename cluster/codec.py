"""Encoding with msgspec, which by itself refuses a `Message`. In JSON and MessagePack a message is its English text."""

from __future__ import annotations

from typing import Any

import msgspec

from cluster.message import Message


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
