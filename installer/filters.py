"""Matches udev properties against the filters of an answer file. Pure."""

from __future__ import annotations

from collections.abc import Mapping
from fnmatch import fnmatchcase

from installer.model import Filter


def matches(wanted: Filter, udev: Mapping[str, str], *, match_all: bool = False) -> bool:
    results = (key in udev and any(fnmatchcase(udev[key], each) for each in wanted[key]) for key in wanted)
    return all(results) if match_all else any(results)
