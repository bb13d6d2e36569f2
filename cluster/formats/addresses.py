"""Normalizes IP addresses, and matches email addresses. Pure; it does not decide whether one may be used."""

from __future__ import annotations

import ipaddress
import re
from collections.abc import Iterable
from typing import Any

EMAIL = re.compile(r"[^\s<>,;:\"()\[\]\\]+@[^\s<>,;:\"()\[\]\\]+")


def unbracketed(text: str) -> str:
    """An IPv6 address that was copied from a URL, `[fd00::3]`, without its brackets; anything else as it is."""
    inner = text[1:-1]
    return inner if text == f"[{inner}]" and ":" in inner else text


def resolved(answer: Iterable[tuple[Any, ...]]) -> tuple[str, ...]:
    """The addresses in an answer of getaddrinfo, each once. To those of this host itself some resolvers add a zone,
    `fd00::4%2`; only a link-local address needs one."""
    return tuple(dict.fromkeys(_without_needless_zone(str(entry[4][0])) for entry in answer))


def _without_needless_zone(text: str) -> str:
    plain = text.partition("%")[0]
    return text if ipaddress.ip_address(plain).is_link_local else plain
