"""Typed access to a TOML table. Errors name the key but never its value, which may be a secret. Pure."""

from __future__ import annotations

import difflib
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from typing import Any, NoReturn

from cluster.errors import InvalidInput

Check = Callable[[str], str]  # returns the normalized value, or raises ValueError with the reason


def refuse(key: str, reason: str) -> NoReturn:
    raise InvalidInput(f"{key}: {reason}", fields={key: reason}) from None


@contextmanager
def checking(key: str) -> Iterator[None]:
    try:
        yield
    except ValueError as error:
        refuse(key, str(error))


class Table:
    def __init__(self, values: Mapping[str, Any], prefix: str, known: str) -> None:
        """`known` lists the permitted keys; if it is empty, all are permitted."""
        self.prefix = prefix
        self.values: dict[str, Any] = {}
        for written, value in values.items():
            key = written.replace("_", "-") if known else written  # Proxmox VE 8 used underscores
            if known and key not in known.split():
                similar = difflib.get_close_matches(key, known.split(), 1)
                hint = f" Did you mean {similar[0]}?" if similar else ""
                self.refuse(ascii(written)[1:-1][:60], f"This key is unknown or not supported.{hint}")
            if key in self.values:
                self.refuse(key, "This key is set twice, with hyphens and with underscores.")
            self.values[key] = value

    def __contains__(self, key: str) -> bool:
        return key in self.values

    def refuse(self, key: str, reason: str) -> NoReturn:
        refuse(self.prefix + key, reason)

    def require(self, *keys: str) -> None:
        for key in keys:
            if key not in self:
                self.refuse(key, "This key is required.")

    def one_of(self, first: str, second: str) -> str:
        if first in self and second in self:
            self.refuse(first, f"Set either {first} or {second}, not both.")
        if first not in self and second not in self:
            self.refuse(first, f"Either {first} or {second} is required.")
        return first if first in self else second

    def table(self, key: str, known: str = "") -> Table:
        if not isinstance(values := self.values.get(key, {}), dict):
            self.refuse(key, "Expected a table.")
        return Table(values, f"{self.prefix}{key}.", known)

    def text(self, key: str, check: Check = str, default: str = "") -> str:
        return self._checked(key, self.values[key], check) if key in self else default

    def texts(self, key: str, check: Check = str) -> tuple[str, ...]:
        """A single string counts as a list of one."""
        value = self.values.get(key, [])
        return tuple(self._checked(key, each, check) for each in (value if isinstance(value, list) else [value]))

    def flag(self, key: str) -> bool:
        if not isinstance(value := self.values.get(key, False), bool):
            self.refuse(key, "Expected true or false, without quotes.")
        return value

    def size_mib(self, key: str) -> int:
        if type(value := self.values[key]) not in (int, float) or not 0 <= value < 1 << 30:
            self.refuse(key, "Expected a size in GiB, as a number without quotes.")
        return int(value * 1024)

    def _checked(self, key: str, value: object, check: Check) -> str:
        if not isinstance(value, str):
            self.refuse(key, "Expected a string in quotes.")
        with checking(self.prefix + key):
            return check(value)
