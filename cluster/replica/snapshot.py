"""A replica's committed state as one value, for a new node or one that is too far behind."""

from __future__ import annotations

from dataclasses import dataclass, field

import msgspec

from cluster.replica.log import FIRST
from cluster.replica.messages import Point
from cluster.replica.tree import Entry as TreeEntry


class RequestResult(msgspec.Struct, frozen=True, gc=False):
    """The result of a committed command, which a retry with the same ID receives. `errno` is 0 on success."""

    request_id: str
    epoch: int
    index: int
    errno: int
    message: str
    time_ms: int


@dataclass(frozen=True, slots=True)
class Snapshot:
    """`entries` excludes the root, which `version`, `mtime_s` and `writer` describe."""

    point: Point = FIRST
    version: int = 1
    mtime_s: int = 0
    entries: tuple[TreeEntry, ...] = ()
    electorate: dict[int, int] = field(default_factory=dict)
    remembered: tuple[RequestResult, ...] = ()
    writer: int = 0
