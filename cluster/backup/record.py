"""What every node knows of a guest's backups, from `backups/<id>.json` in the tree. Pure.

Times are seconds since 1970. A file that cannot be read says that nothing is known.
"""

from __future__ import annotations

import json
from dataclasses import asdict, dataclass, fields
from functools import lru_cache
from typing import Any, TypeVar

FOLDER = "backups"
ANSWERED, STILL, RUNNING, FAILED = "answered", "still", "running", "failed"


@dataclass(frozen=True, slots=True)
class Good:
    """`size` is what a restore reads, `written` what this run added; both in bytes."""

    time: int
    volid: str
    node: str
    seconds: int
    size: int
    written: int
    upid: str


@dataclass(frozen=True, slots=True)
class Failure:
    time: int
    node: str
    reason: str
    upid: str


@dataclass(frozen=True, slots=True)
class Drill:
    """`seconds` pass from the first byte restored until the guest is up. `node` keeps the picture."""

    time: int
    volid: str
    node: str
    outcome: str
    seconds: int
    reason: str
    upid: str


@dataclass(frozen=True, slots=True)
class Record:
    """A good backup takes `failure` away. `drill` is the last one, `proof` the last that did not fail."""

    good: Good | None = None
    failure: Failure | None = None
    drill: Drill | None = None
    proof: Drill | None = None


T = TypeVar("T", Good, Failure, Drill)


def path_of(guest_id: int) -> str:
    return f"{FOLDER}/{guest_id}.json"


@lru_cache(maxsize=8192)  # lists read every guest's record after each change in the store
def parse(data: bytes | None) -> Record:
    try:
        stored = json.loads(data or b"{}")
    except (ValueError, RecursionError):
        return Record()
    if not isinstance(stored, dict):
        return Record()
    return Record(
        _part(Good, stored.get("good")), _part(Failure, stored.get("failure")), _part(Drill, stored.get("drill")),
        _part(Drill, stored.get("proof")),
    )  # fmt: skip


def render(record: Record) -> bytes:
    return f"{json.dumps(as_dict(record), indent=1)}\n".encode()


def as_dict(record: Record) -> dict[str, Any]:
    return {name: part for name, part in asdict(record).items() if part is not None}


def _part(kind: type[T], given: Any) -> T | None:
    """A later release may have written more."""
    if isinstance(given, dict) and all(type(given.get(each.name)).__name__ == each.type for each in fields(kind)):
        return kind(**{each.name: given[each.name] for each in fields(kind)})
    return None
