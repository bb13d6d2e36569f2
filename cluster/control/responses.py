"""Response types that requests of several subjects share, and decoding a response into its declared type."""

from __future__ import annotations

from dataclasses import is_dataclass
from functools import cache
from typing import Any, TypedDict, TypeVar, get_args, get_origin, get_type_hints, is_typeddict

import msgspec

from cluster.control.request import Request

R = TypeVar("R")


class TaskStarted(TypedDict):
    upid: str


class Stamp(msgspec.Struct, frozen=True, array_like=True):
    """The daemon's node and the commit point of its store. They come with every result, to save a request for each."""

    node: str = ""
    point: str = ""


@cache
def response_type(kind: type[Request]) -> Any:
    """The `R` of `class Kind(Request[R])`; Any if it declares none."""
    bases = (base for each in kind.__mro__ for base in vars(each).get("__orig_bases__", ()))
    return next((get_args(base)[0] for base in bases if get_origin(base) is Request), Any)


def decode(request: Request[R], result: Any) -> R:
    """Dataclasses and structs travel as maps, and are rebuilt here. Everything else already has its type."""
    wanted = response_type(type(request))
    response: R = msgspec.convert(result, wanted, str_keys=True) if _has_classes(wanted) else result
    return response


@cache
def _has_classes(hint: Any, within: tuple[Any, ...] = ()) -> bool:
    """`within` are the enclosing types, because a type may contain itself."""
    if is_dataclass(hint) or hasattr(hint, "__struct_fields__"):
        return True
    parts = get_type_hints(hint).values() if is_typeddict(hint) else get_args(hint)
    return any(_has_classes(each, (*within, hint)) for each in parts if each not in within)
