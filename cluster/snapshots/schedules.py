"""Parses, validates and edits `snapshot-schedules.cfg`. Pure."""

from __future__ import annotations

import re
from collections.abc import Collection, Mapping
from dataclasses import dataclass
from functools import lru_cache

from cluster.access.names import split_token
from cluster.backup.calendar import CalendarEvent, read_event
from cluster.backup.retention import OPTIONS, Retention
from cluster.errors import InvalidInput, wrong_field
from cluster.formats.sections import Section, is_boolean, parse, replaced
from cluster.message import Message, joined

PATH, KIND = "snapshot-schedules.cfg", "schedule"
SCHEDULES_MAX, KEPT_MAX, TEXT_MAX = 200, 100, 8192
SELECTIONS = ("all", "vmid", "pool", "tag")
SETTINGS = (*SELECTIONS, *OPTIONS, "exclude", "schedule", "disable", "comment", "owner")
GENERATED = ("uid", "since")
_ID = re.compile(r"[A-Za-z][A-Za-z0-9_-]{0,22}")  # leaves room for the time in a snapshot's name
_NUMBER = re.compile(r"[0-9]{1,10}")


@dataclass(frozen=True, slots=True)
class Schedule:
    """`uid` is random, so that a later schedule of the same name is a different one. No run is due for a time before
    `since_s`. The schedule acts with the privileges that `owner` has at the time of each run."""

    name: str
    uid: str
    owner: str
    since_s: int
    enabled: bool
    event: CalendarEvent
    retention: Retention
    selects_all: bool
    guest_ids: frozenset[int]
    pool: str
    tags: frozenset[str]
    excluded: frozenset[int]

    @property
    def identity(self) -> str:
        return f"{self.name}:{self.uid}"

    def matches(self, guest_id: int, pool: str, tags: str) -> bool:
        has_tag = not self.tags.isdisjoint(re.split(r"[,;\s]+", tags.lower()))
        is_in_pool = bool(pool) and pool == self.pool
        return guest_id not in self.excluded and (
            self.selects_all or guest_id in self.guest_ids or is_in_pool or has_tag
        )


@dataclass(frozen=True, slots=True)
class ScheduleFile:
    """Each section is either `valid` or has a problem. An invalid one neither creates nor deletes snapshots."""

    sections: Mapping[str, Section]
    valid: Mapping[str, Schedule]
    problems: Mapping[str, str]


@lru_cache(maxsize=2)
def read(data: bytes | None) -> ScheduleFile:
    sections = {each.name: each for each in parse(data or b"").sections if each.kind == KIND}
    valid, problems = {}, {}
    for name, section in sections.items():
        try:
            valid[name] = checked(section)
        except InvalidInput as error:
            problems[name] = joined((joined(each, ": ") for each in error.fields.items()), "; ")
    return ScheduleFile(sections, valid, problems)


def checked(section: Section) -> Schedule:
    """Raises InvalidInput."""
    values = section.properties
    if not _ID.fullmatch(section.name):
        raise wrong_field("id", Message("must start with a letter and have at most 23 letters, digits, - and _"))
    for key in ("schedule", "owner", *GENERATED):
        if not values.get(key):
            raise wrong_field(key, Message("is required"))
    for key in values:
        if reason := _fault(section, key):
            raise wrong_field(key, reason)
    event = read_event(values["schedule"])
    if len(event.seconds) > 1:
        raise wrong_field("schedule", Message("must not run more than once a minute"))
    retention = {key: count for key in OPTIONS if (count := int(values.get(key, 0)))}
    if not 0 < sum(retention.values()) <= KEPT_MAX:
        raise wrong_field("keep-last", Message("must keep 1 to {count} snapshots in total", count=KEPT_MAX))
    return Schedule(
        name=section.name,
        uid=values["uid"],
        owner=values["owner"],
        since_s=int(values["since"]),
        enabled=not section.is_on("disable"),
        event=event,
        retention=retention,
        selects_all=section.is_on("all"),
        guest_ids=frozenset(map(int, section.listed("vmid"))),
        pool=values.get("pool", ""),
        tags=frozenset(tag.lower() for tag in section.listed("tag")),
        excluded=frozenset(map(int, section.listed("exclude"))),
    )


def _fault(section: Section, key: str) -> str:
    value = section.properties[key]
    if key not in (*SETTINGS, *GENERATED):  # ignoring a misspelled keep-daily would delete too much
        return Message("is not a setting of the type {type}", type=KIND)
    if not value.isprintable() or len(value) > TEXT_MAX:
        return Message("must be one line of at most {count} characters", count=TEXT_MAX)
    if key in ("all", "disable") and not is_boolean(value):
        return Message("must be one of {choices}", choices="0, 1")
    numbers = section.listed(key) if key in ("vmid", "exclude") else [value] if key in (*OPTIONS, "since") else []
    return "" if all(map(_NUMBER.fullmatch, numbers)) else Message("must be a number")


def changed(before: Mapping[str, str], given: Mapping[str, str]) -> dict[str, str]:
    """An empty value deletes a setting, and a new selection replaces the old one. Raises InvalidInput."""
    if unknown := sorted(given.keys() - SETTINGS):
        raise wrong_field(unknown[0], Message("is not a setting of the type {type}", type=KIND))
    selections = [key for key in SELECTIONS if given.get(key, "").strip(",; ")]
    if len(selections) > 1 or not (selections or before):
        raise wrong_field("vmid", Message("select the guests with exactly one of all, vmid, pool and tag"))
    kept = {key: value for key, value in before.items() if key in (*SETTINGS, *GENERATED)}
    kept |= {key: "1" for key in ("all", "disable") if kept.get(key) == ""}  # a bare key is true
    cleared = dict.fromkeys(SELECTIONS if selections else (), "")
    return {key: value.strip() for key, value in {**kept, **cleared, **given}.items() if value.strip()}


def without_owners(data: bytes, auth_ids: Collection[str]) -> bytes:
    """For deleted users and API tokens, because their IDs may be used again.

    A token's schedule passes to its user. It is disabled, because the user may have more privileges."""
    for section in parse(data).sections if auth_ids else ():
        owner = section.properties.get("owner", "")
        user = split_token(owner)[0]
        if user in auth_ids:
            data = replaced(data, section.kind, section.name, None)
        elif owner in auth_ids:
            section.properties |= {"owner": user, "disable": "1"}
            data = replaced(data, section.kind, section.name, section)
    return data


def without_guest(data: bytes, guest_id: int) -> bytes:
    """For a deleted guest, because its ID may be used again."""
    for section in parse(data).sections:
        for key in ("vmid", "exclude"):
            ids = section.listed(key)
            if (others := [each for each in ids if each.lstrip("0") != str(guest_id)]) != ids:
                section.properties[key] = ",".join(others)
                data = replaced(data, section.kind, section.name, section)
    return data
