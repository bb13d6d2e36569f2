"""Errors of the operating system as messages. The common ones can be translated."""

from __future__ import annotations

from cluster.errors import Unavailable
from cluster.message import Message


def describe(path: object, reason: str | None) -> str:
    """`reason` is the text of `strerror` in the C locale."""
    text = f"{path}: {reason}."
    translatable = (
        Message("{path}: No such file or directory.", path=path),
        Message("{path}: Not a directory.", path=path),
        Message("{path}: Permission denied.", path=path),
        Message("{path}: Stale file handle.", path=path),
        Message("{path}: Input/output error.", path=path),
    )
    return next((each for each in translatable if each == text), text)


def unavailable(error: OSError, path: object) -> Unavailable:
    """`path` is used if the error names no file."""
    return Unavailable(describe(error.filename or path, error.strerror))
