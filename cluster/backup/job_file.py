"""`jobs.cfg`: backup jobs, the restore test schedule, the guests excluded from both, and realm sync jobs.

Unknown sections and keys are preserved. `coverage.py` selects a job's guests, `job_runs.py` decides when it is due, and
`options.py` validates vzdump's parameters.
"""

from __future__ import annotations

import itertools
import re
from collections.abc import Collection, Mapping
from dataclasses import dataclass, field
from functools import lru_cache
from urllib.parse import quote, unquote

from cluster.backup import options
from cluster.backup.calendar import CalendarEvent, read_event
from cluster.errors import Conflict, InvalidInput, wrong_field
from cluster.formats import sections
from cluster.formats.sections import Section, is_true
from cluster.formats.text import read_text
from cluster.message import Message

PATH = "jobs.cfg"
JOB, DRILL, EXCUSE, REALM_SYNC = "vzdump", "drill", "excuse", "realm-sync"
NIGHTLY = "nightly"
JOBS_MAX = 256
COMMENT_MAX = 512
STORE = "cluster-store"
RECIPIENTS = "cluster-store-recipients"
SELECTIONS = ("all", "vmid", "pool", "tag")
OF_SCHEDULER = ("schedule", "enabled", "repeat-missed", "comment", "node", "exclude", STORE, RECIPIENTS, *SELECTIONS)
DRILL_DEFAULTS = {"schedule": "04:00", "enabled": "1", "window": "120"}

_SEVERAL = "exclude-path"  # stands once for each of its values; here they are the lines of one
_ID = re.compile(r"[A-Za-z][A-Za-z0-9_-]{1,49}")
_PLAIN = "".join(chr(code) for code in range(0x20, 0x7F) if chr(code) not in "%:")


@dataclass(frozen=True, slots=True)
class Job:
    """A job or the restore test schedule. `values` are as in the file, except that the comment is decoded."""

    kind: str
    name: str
    values: Mapping[str, str]

    @property
    def key(self) -> str:
        return f"{self.kind}/{self.name}"

    @property
    def schedule(self) -> str:
        return self.values.get("schedule", "")

    @property
    def event(self) -> CalendarEvent | None:
        """None for a schedule that cannot be read."""
        try:
            return read_event(self.schedule)
        except InvalidInput:
            return None

    @property
    def enabled(self) -> bool:
        return is_true(self.values.get("enabled", "1"))

    @property
    def parameters(self) -> dict[str, str]:
        """The parameters for vzdump."""
        omitted = (*OF_SCHEDULER, *options.ignored(self.values))
        return {key: value for key, value in self.values.items() if key not in omitted}

    def is_on(self, key: str) -> bool:
        return is_true(self.values.get(key, "0"))

    def is_for(self, node: str) -> bool:
        return self.values.get("node", node) == node

    def listed(self, key: str) -> list[str]:
        return Section(self.kind, self.name, dict(self.values)).listed(key)

    def ids(self, key: str) -> set[int]:
        return {int(one) for one in self.listed(key) if _is_id(one)}


@dataclass(frozen=True, slots=True)
class JobFile:
    """`excuses` are the reasons for exclusions, by guest ID. `notes` describe the entries that have no effect."""

    jobs: Mapping[str, Job] = field(default_factory=dict)
    drill: Job = Job(DRILL, NIGHTLY, DRILL_DEFAULTS)
    excuses: Mapping[int, str] = field(default_factory=dict)
    notes: tuple[str, ...] = ()
    realm_syncs: Mapping[str, Job] = field(default_factory=dict)

    def check_unused(self, name: str) -> None:
        """Proxmox VE reads only one of two sections with the same ID, whatever their types."""
        if name in self.jobs or name in self.realm_syncs:
            raise Conflict(Message("Job '{name}' already exists", name=name))  # API clients match this text


@lru_cache(maxsize=2)
def read(data: bytes) -> JobFile:
    """Never fails."""
    numbers = itertools.count()
    text = re.sub(
        rf"(?mi)^([ \t]+{_SEVERAL})(?=[ \t])",
        lambda found: f"{found[1]}/{next(numbers)}",
        read_text(data, code_page="cp1252").text,
    )
    parsed = sections.parse(text.encode("utf-8", "replace"))
    every = [Job(each.kind, each.name, _values(each)) for each in parsed.sections]
    jobs = {each.name: each for each in every if each.kind == JOB}
    written = next((each.values for each in every if (each.kind, each.name) == (DRILL, NIGHTLY)), {})
    drill = Job(DRILL, NIGHTLY, {**DRILL_DEFAULTS, **written})
    excuses = {int(one.name): one.values.get("comment", "") for one in every if one.kind == EXCUSE and _is_id(one.name)}
    never = [
        Message("{name} never runs because its schedule is invalid.", name=each.name)
        for each in (*jobs.values(), drill)
        if not each.event
    ]
    ignored = [
        Message("{name} ignores {key} because its value is invalid.", name=each.name, key=key)
        for each in jobs.values()
        for key in options.ignored(each.values)
    ]
    realm_syncs = {each.name: each for each in every if each.kind == REALM_SYNC}
    return JobFile(jobs, drill, excuses, (*map(str, parsed.notes), *never, *ignored), realm_syncs)


def written(data: bytes, kind: str, name: str, values: Mapping[str, str] | None) -> bytes:
    """Replaces one section; None removes it."""
    if values is None:
        return sections.replaced(data, kind, name, None)
    properties = dict(values)
    if RECIPIENTS in values and is_true(values.get(STORE, "0")):
        del properties[STORE]  # 0.3.0 ignores the recipients, and would write an unencrypted backup
    if "comment" in values:
        properties["comment"] = quote(values["comment"], safe=_PLAIN, errors="replace")
    if _SEVERAL in values:
        properties[_SEVERAL] = values[_SEVERAL].replace("\n", f"\n\t{_SEVERAL} ")
    required = {JOB: ("schedule",), REALM_SYNC: ("realm", "schedule", "scope")}
    return sections.replaced(data, kind, name, Section(kind, name, properties), required)


def changed(before: Mapping[str, str], given: Mapping[str, str], delete: Collection[str] = ()) -> dict[str, str]:
    """An empty value removes its key, and a new selection mode replaces the former. Raises InvalidInput."""
    given = {key: value.strip() for key, value in given.items()}
    for key, value in given.items():
        if value != before.get(key):
            _check(key, value)
    ways = [key for key in SELECTIONS if given.get(key, "") not in ("", "0")]
    if len(ways) > 1 or (ways == ["vmid"] and given.get("exclude")):
        raise wrong_field(ways[0], f"cannot be combined with {[*ways, 'exclude'][1]}")
    gone = {*delete, *(SELECTIONS if ways else ()), *(("exclude",) if ways in (["vmid"], ["pool"], ["tag"]) else ())}
    if given.get("exclude") and not ways:
        gone.add("vmid")
    values = {key: value for key, value in before.items() if key not in gone} | given
    values = {key: value for key, value in values.items() if value or key not in given}
    if "exclude" in values and not values.keys() & {"pool", "tag"}:
        values["all"] = "1"
    if not before or values.get("schedule") != before.get("schedule"):
        read_event(values.get("schedule", ""))
    return values


def check_job(job: Job) -> None:
    """Raises InvalidInput."""
    if not (job.is_on("all") or job.is_on(STORE) or job.values.keys() & {"vmid", "pool", "tag"}):
        raise wrong_field("vmid", Message("select guests, a pool, a tag or all guests"))
    if RECIPIENTS in job.values and not job.is_on(STORE):
        raise wrong_field(RECIPIENTS, Message("applies only to a job that includes the cluster configuration"))


def check_id(name: str) -> None:
    """Of a new job. Raises InvalidInput."""
    if not _ID.fullmatch(name):
        raise wrong_field("id", Message("must begin with a letter, and have 2 to 50 letters, digits, - and _"))


def with_excuse(data: bytes, guest_id: int, reason: str | None) -> bytes:
    """None removes the exclusion. Raises InvalidInput."""
    if reason is None:
        return written(data, EXCUSE, str(guest_id), None)
    if not 0 < len(reason := reason.strip()) <= COMMENT_MAX:
        raise wrong_field(
            "reason", Message("enter a reason of at most {comment_max} characters", comment_max=COMMENT_MAX)
        )
    return written(data, EXCUSE, str(guest_id), {"comment": reason})


def without_guest(data: bytes, guest_id: int) -> bytes:
    """Removes a guest from all jobs, and deletes the jobs that selected only this guest."""
    for job in read(data).jobs.values():
        values = dict(job.values)
        for key in ("vmid", "exclude"):
            if guest_id in job.ids(key):
                values[key] = ",".join(one for one in job.listed(key) if one != str(guest_id))
                if not values[key]:
                    del values[key]
                    values |= {"all": "1"} if key == "exclude" and not values.keys() & {"pool", "tag"} else {}
        if values != job.values:
            is_idle = "vmid" in job.values and "vmid" not in values and not job.is_on(STORE)
            data = written(data, JOB, job.name, None if is_idle else values)
    return data


def _check(key: str, value: str) -> None:
    if key == "comment":
        if len(value) > COMMENT_MAX:
            raise wrong_field(key, Message("must have at most {limit} characters", limit=COMMENT_MAX))
    elif not re.fullmatch(r"[a-z][a-z0-9_-]*", key):
        raise wrong_field(key[:64], "is not a parameter of a backup job")
    elif not all(line.isprintable() for line in (value.split("\n") if key == _SEVERAL else [value])):
        raise wrong_field(key, "must be one line")
    elif key in ("vmid", "exclude") and not all(map(_is_id, Section("", "", {key: value}).listed(key))):
        raise wrong_field(key, Message("must be guest IDs separated by commas"))


def _values(section: Section) -> dict[str, str]:
    values = {key: value for key, value in section.properties.items() if not key.startswith(f"{_SEVERAL}/")}
    if values.get(RECIPIENTS):
        values.setdefault(STORE, "1")
    if several := [value for key, value in section.properties.items() if key not in values]:
        values[_SEVERAL] = "\n".join(several)
    return values | ({"comment": unquote(values["comment"])} if "comment" in values else {})


def _is_id(text: str) -> bool:
    return re.fullmatch(r"[1-9][0-9]{2,8}", text) is not None
