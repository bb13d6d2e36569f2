"""Compares LDAP distinguished names, which a directory may return in any of their spellings. Pure.

Besides RFC 4514 it reads the older forms of RFC 1779: spaces around separators, semicolons and quoted values.
"""

from __future__ import annotations

import re
from collections.abc import Mapping

_PAIR = re.compile(r'([^=]*)= *+(?:"((?:\\.|[^"\\])*)"|((?: *+(?:\\.|[^ ,;+\\]))*+)) *([,;+]|\Z)', re.DOTALL)
_ESCAPE = re.compile(rb"\\(?:([0-9A-Fa-f]{2})|(.))", re.DOTALL)
_UNIQUE_ID = re.compile(r"(?<!\\)#'[01]*'B\Z")  # uniqueMember may end with one

Rdn = list[tuple[str, str]]
Comparable = tuple[frozenset[tuple[str, str]], ...] | str


class Index:
    """Finds an entry's value by its exact name, or else by another spelling that fits no other entry."""

    def __init__(self, values: Mapping[str, str]) -> None:
        self._exact, self._similar = values, dict[Comparable, str]()
        for dn, value in values.items():
            key = _comparable(dn)
            self._similar[key] = "" if key in self._similar else value

    def get(self, dn: str) -> str:
        """Empty if there is none."""
        return self._exact[dn] if dn in self._exact else self._similar.get(_comparable(dn), "")


def _comparable(dn: str) -> Comparable:
    """Equal for two spellings of one name. A malformed name equals only itself.

    Spaces within a value count, because some directories have entries that differ only in them."""
    rdns = _parsed(_UNIQUE_ID.sub("", dn))
    folded = (frozenset((name.casefold(), value.casefold()) for name, value in rdn) for rdn in rdns)
    return tuple(folded) or dn.casefold()


def first_value(dn: str) -> str:
    """`staff` for `cn=staff,ou=groups`."""
    rdns = _parsed(dn)
    return rdns[0][0][1] if rdns else ""


def _parsed(dn: str) -> list[Rdn]:
    rdns: list[Rdn] = []
    position, separator = 0, ","
    while separator:
        if (pair := _PAIR.match(dn, position)) is None:
            return []
        if separator != "+":
            rdns.append([])
        rdns[-1].append((pair[1].strip(), _unescaped(pair[2] or pair[3] or "")))
        position, separator = pair.end(), pair[4]
    return rdns


def _unescaped(value: str) -> str:
    data = _ESCAPE.sub(lambda found: found[2] or bytes.fromhex(found[1].decode()), value.encode("utf-8", "replace"))
    return data.decode("utf-8", "replace")
