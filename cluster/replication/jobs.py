"""`replication.cfg`: one section `local: <guest>-<number>` for each guest and node that gets a copy of it."""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from functools import lru_cache
from typing import Any
from urllib.parse import quote, unquote

from cluster.backup.calendar import read_event
from cluster.errors import NotFound, wrong_field
from cluster.formats import sections
from cluster.formats.sections import Section
from cluster.message import Message

PATH, TYPE = "replication.cfg", "local"
USUAL_SCHEDULE = "*/15"
OPTIONS = ("comment", "disable", "rate", "remove_job", "schedule", "skip_verify", "source")
COMMENT_LENGTH_MAX = 4096
_ID = re.compile(r"([1-9][0-9]{0,8})-([0-9]{1,9})")
_RATE = re.compile(r"[0-9]{1,12}(\.[0-9]{1,12})?")
_PLAIN = "".join(char for char in map(chr, range(32, 127)) if char not in "%:")


@dataclass(frozen=True, slots=True)
class Job:
    """`name` is its id as the file has it; `properties` are as written there, known or not."""

    name: str
    guest_id: int
    number: int
    properties: Mapping[str, str]

    @property
    def target(self) -> str:
        return self.properties["target"]

    @property
    def source(self) -> str:
        """Where the guest was when the job last looked."""
        return self.properties.get("source", "")

    @property
    def schedule(self) -> str:
        return self.properties.get("schedule") or USUAL_SCHEDULE

    @property
    def rate(self) -> float:
        """In MB/s; 0 for no limit."""
        text = self.properties.get("rate", "")
        return float(text) if _RATE.fullmatch(text) else 0.0

    @property
    def is_disabled(self) -> bool:
        return sections.is_true(self.properties.get("disable", "0"))

    @property
    def skips_verification(self) -> bool:
        """Whether a migration uses the replica without reading it first."""
        return sections.is_true(self.properties.get("skip_verify", "0"))

    @property
    def removal(self) -> str:
        """`full` or `local` (the copy stays) of one that is marked to be removed."""
        return self.properties.get("remove_job", "")

    @property
    def is_active(self) -> bool:
        return not self.is_disabled and not self.removal

    def with_(self, **properties: str) -> Job:
        return Job(self.name, self.guest_id, self.number, {**self.properties, **properties})


@lru_cache(maxsize=2)
def read_jobs(data: bytes) -> tuple[Job, ...]:
    """By guest and number. Never fails: a section without a target, or a second one for it, is passed over."""
    found: dict[tuple[int, str], Job] = {}
    for section in sections.parse(data).sections:
        if section.kind == TYPE and (id_ := _ID.fullmatch(section.name)) and section.properties.get("target"):
            job = Job(section.name, int(id_[1]), int(id_[2]), section.properties)
            found.setdefault((job.guest_id, job.target), job)
    return tuple(sorted(found.values(), key=lambda job: (job.guest_id, job.number)))


def read_id(text: str) -> tuple[int, int]:
    """→ the guest and the job's number. Raises InvalidInput."""
    if (found := _ID.fullmatch(text)) is None:
        raise wrong_field("id", "must be a guest ID and a number, like 100-0")
    return int(found[1]), int(found[2])


def find(jobs: Iterable[Job], name: str) -> Job:
    wanted = read_id(name)
    if (job := next((each for each in jobs if (each.guest_id, each.number) == wanted), None)) is None:
        raise NotFound(f"no such replication job '{name}'")
    return job


def with_job(data: bytes, job: Job) -> bytes:
    return sections.replaced(data, TYPE, job.name, Section(TYPE, job.name, dict(job.properties)), {TYPE: ("target",)})


def without_job(data: bytes, job: Job) -> bytes:
    return sections.replaced(data, TYPE, job.name, None)


def changed(job: Job, values: Mapping[str, str], delete: Iterable[str] = ()) -> Job:
    """An empty value takes its key away. Raises InvalidInput naming the key."""
    properties = dict(job.properties)
    for key, value in {**dict.fromkeys(delete, ""), **values}.items():
        if key not in OPTIONS:
            raise wrong_field(key, "cannot be changed")
        if value and value == job.properties.get(key) and key in ("rate", "schedule"):
            properties[key] = value  # a stored value blocks no other change, even if it is invalid
            continue
        properties.pop(key, None)
        if key in ("disable", "skip_verify"):
            properties |= {key: ""} if value and sections.is_true(value) else {}
        elif value.strip():
            properties[key] = _checked(key, value.strip())
    return Job(job.name, job.guest_id, job.number, properties)


def _checked(key: str, value: str) -> str:
    if key == "comment":
        if len(value) > COMMENT_LENGTH_MAX:
            raise wrong_field(key, Message("must have at most {limit} characters", limit=COMMENT_LENGTH_MAX))
        return quote(value, safe=_PLAIN, errors="replace")
    if key == "schedule":
        read_event(value)
    elif key == "rate":
        if not _RATE.fullmatch(value) or float(value) < 1:
            raise wrong_field(key, Message("must be at least 1 MB/s"))
        return value.removesuffix(".0")
    elif key == "remove_job" and value not in ("local", "full"):
        raise wrong_field(key, Message("must be local or full"))
    return " ".join(value.split())


def api_settings(job: Job) -> dict[str, Any]:
    """The job's settings as the API reports them."""
    row: dict[str, Any] = {key: job.properties[key] for key in ("target", *OPTIONS) if job.properties.get(key)}
    row |= {"id": job.name, "type": TYPE, "guest": job.guest_id, "jobnum": job.number}
    for key in ("disable", "rate", "skip_verify"):
        row.pop(key, None)
    if job.skips_verification:
        row["skip_verify"] = 1
    if job.rate:
        row["rate"] = int(job.rate) if job.rate.is_integer() else job.rate
    if "comment" in row:
        row["comment"] = unquote(row["comment"])
    return row | ({"disable": 1} if job.is_disabled else {})
