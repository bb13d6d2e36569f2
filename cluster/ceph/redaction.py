"""Hides the keys and passwords in Ceph's settings and log."""

from __future__ import annotations

import re

MASK = "********"
_KEY = re.compile(r"A[Qg][A-D][A-Za-z0-9+/]{35,}={0,2}")
_LOGIN = re.compile(r"(?<=://)[^/\s@]{1,500}@")
_SECRET_NAME = re.compile(r"(?i)passw|passphrase|secret|token|credential|(?<![a-z])(?:api)?keys?\s*$")
_LINE = re.compile(r"(?:\\\r?\n|[^\n])+")


def in_text(text: str) -> str:
    return _LOGIN.sub(f"{MASK}@", _KEY.sub(MASK, text))


def in_setting(name: str, value: str) -> str:
    return MASK if value and _SECRET_NAME.search(name) else in_text(value)


def in_conf(text: str) -> str:
    """Also in comments."""

    def masked(line: re.Match[str]) -> str:
        name, equals, _ = line[0].partition("=")
        return f"{name}= {MASK}" if equals and _SECRET_NAME.search(name) else line[0]

    return in_text(_LINE.sub(masked, text))
