"""Parameters that are declared as a table of names and types, and their values as config files store them."""

from __future__ import annotations

from collections.abc import Container
from typing import Any

import msgspec

from cluster import codec
from datacenter.api.endpoint import Parameters

Fields = dict[str, Any]  # the type by the name; a name that ends in * is required


def parameters(title: str, base: type[Parameters], fields: Fields) -> Any:
    needed = [
        (name[:-1].replace("-", "_"), type_, msgspec.field(name=name[:-1]))
        for name, type_ in fields.items()
        if name.endswith("*")
    ]
    others = [
        (name.replace("-", "_"), type_ | None, msgspec.field(default=None, name=name))
        for name, type_ in fields.items()
        if not name.endswith("*")
    ]
    return msgspec.defstruct(title, [*needed, *others], bases=(base,), kw_only=True)


def texts(asked: Parameters, only: Container[str] | None = None) -> dict[str, str]:
    """The given values by their names on the wire, with booleans as 0 and 1."""
    return {
        name: str(int(value) if isinstance(value, bool) else value)
        for name, value in codec.to_builtins(asked).items()
        if value is not None and (only is None or name in only)
    }
