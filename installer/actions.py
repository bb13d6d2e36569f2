"""The actions that a plan consists of. Inputs and contents may be secrets, so they never print. Pure."""

from __future__ import annotations

import hashlib
from collections.abc import Sequence
from dataclasses import dataclass, field
from uuid import UUID

MEDIUM, TARGET = "/run/installer/medium/quire", "/target"


@dataclass(frozen=True)
class Command:
    words: tuple[str, ...]
    given: str = field(default="", repr=False)
    warning: str = ""  # if set, a failure is reported with this text and does not stop the installation


@dataclass(frozen=True)
class File:
    path: str  # in the installed system
    content: str | bytes = field(repr=False)
    mode: int = 0o644


@dataclass(frozen=True)
class Step:
    title: str
    actions: Sequence[Command | File]


def command(*words: str, given: str = "", warning: str = "") -> Command:
    return Command(words, given, warning)


def in_target(*words: str, given: str = "") -> Command:
    return command("chroot", TARGET, *words, given=given)


def unique(seed: bytes, purpose: str) -> UUID:
    """An identifier of this installation, derived from its random seed."""
    return UUID(bytes=hashlib.sha256(seed + purpose.encode()).digest()[:16], version=4)
