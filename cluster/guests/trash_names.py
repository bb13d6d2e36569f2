"""The names of volumes in the trash: `vm-100-disk-0.raw` becomes `vm-100-trash-1a2b3c4d-disk-0.raw`. Pure.

The mark is placed so that a name still shows its owner, its format, and whether it is a base image or saved RAM.
Releases that do not know the mark therefore treat the volume correctly.
"""

from __future__ import annotations

import re

from cluster.guests.volume_ids import file_of, renamed

MARK = "trash-"
TOKEN_BYTES = 4
_START = r"\A((?:(?:vm|base|subvol|basevol)-(?:[0-9]+-(?:state-)?)?)?)"
_MARKED = re.compile(rf"{_START}{MARK}[0-9a-f]{{{2 * TOKEN_BYTES}}}-")


def is_marked(volume: str) -> bool:
    return _MARKED.match(file_of(volume)) is not None


def marked(volume: str, token: str) -> str:
    return renamed(volume, re.sub(_START, rf"\g<1>{MARK}{token}-", file_of(volume)))


def unmarked(volume: str) -> str:
    return renamed(volume, _MARKED.sub(r"\1", file_of(volume)))
