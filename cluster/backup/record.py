"""A guest's backup record, `backups/<id>.json` in the store. Times are Unix times. An unreadable file counts as
empty."""

from __future__ import annotations

import json
from dataclasses import asdict, dataclass
from functools import lru_cache
from typing import TypeVar

import msgspec

from cluster import codec, message_table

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
    """A restore test. `seconds` run from the first restored byte until the guest is up. `node` has the screenshot."""

    time: int
    volid: str
    node: str
    outcome: str
    seconds: int
    reason: str
    upid: str


@dataclass(frozen=True, slots=True)
class Record:
    """A good backup clears `failure`. `drill` is the last restore test, `proof` the last one that passed."""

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
        stored = message_table.restore(json.loads(data or b"{}"))
    except (ValueError, RecursionError):
        return Record()
    if not isinstance(stored, dict):
        return Record()
    good, failure = _part(Good, stored.get("good")), _part(Failure, stored.get("failure"))
    return Record(good, failure, _part(Drill, stored.get("drill")), _part(Drill, stored.get("proof")))


def render(record: Record) -> bytes:
    return f"{json.dumps(codec.pack(as_dict(record)), indent=1)}\n".encode()


def as_dict(record: Record) -> dict[str, dict[str, str | int]]:
    return {name: part for name, part in asdict(record).items() if part is not None}


def _part(kind: type[T], stored: object) -> T | None:
    """Ignores the fields that a later release may add."""
    try:
        return msgspec.convert(stored, kind)
    except msgspec.ValidationError:
        return None
