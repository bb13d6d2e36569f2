"""Compiles the generated methods of a dataclass on first use instead of at import.

Python 3.11 and 3.12 run the compiler up to six times for each dataclass, which was a fifth of a node's start. Most of
those methods are never called. Later versions compile once for each class, and are left unchanged.
"""

from __future__ import annotations

import dataclasses
import sys
from collections.abc import Iterable
from types import FunctionType
from typing import Any

_create_fn: Any = vars(dataclasses).get("_create_fn")
_process_class: Any = vars(dataclasses).get("_process_class")


class LazyMethod:
    """A descriptor that replaces itself with the compiled method. Concurrent first calls are harmless."""

    __slots__ = ("__name__", "_args", "_body", "_function", "_kwargs")

    def __init__(self, name: str, args: Iterable[str], body: Iterable[str], **kwargs: Any) -> None:
        self.__name__, self._kwargs = name, kwargs
        self._args, self._body = sys.intern(",".join(args)), sys.intern("\n".join(body))  # smaller than the lists
        self._function: FunctionType | None = None

    def __get__(self, instance: object, owner: type) -> Any:
        function = self._compiled()
        for cls in owner.__mro__:
            if vars(cls).get(self.__name__) is self:
                function.__qualname__ = f"{cls.__qualname__}.{self.__name__}"
                setattr(cls, self.__name__, function)
        return function.__get__(instance, owner)

    def __call__(self, *args: Any, **kwargs: Any) -> Any:
        """`__repr__` is called through a wrapper, and never as a descriptor."""
        return self._compiled()(*args, **kwargs)

    def _compiled(self) -> FunctionType:
        if self._function is None:
            self._function = _create_fn(self.__name__, [self._args], self._body.split("\n"), **self._kwargs)
        return self._function


def _process_with_docstring(cls: type, *args: Any) -> Any:
    """A missing docstring would be generated from the signature of `__init__`, which would compile it."""
    cls.__doc__ = cls.__doc__ or f"{cls.__name__}(...)"  # msgspec omits this form from JSON schemas
    return _process_class(cls, *args)


def install() -> None:
    """Both functions are private, but these Python versions receive only security fixes."""
    if sys.version_info < (3, 13):
        vars(dataclasses).update(_create_fn=LazyMethod, _process_class=_process_with_docstring)
