"""Parses and edits `ha/resources.cfg`: the guests that HA manages, by resource ID (`sid`, such as `vm:100`)."""

from __future__ import annotations

import re
from collections.abc import Mapping

import msgspec

from cluster.errors import wrong_field
from cluster.formats import sections
from cluster.formats.bounds import is_whole
from cluster.formats.sections import Section
from cluster.guests.keys import Kind
from cluster.message import Message

PATH = "ha/resources.cfg"
STATES = ("started", "stopped", "disabled", "ignored")
KINDS = ("vm", "ct")
COMMENT_MAX, TRIES_MAX = 4096, 100
_AFTER = re.compile(r"(?:(?:vm|ct):)?([1-9][0-9]{2,8})(?::([0-9]{1,5}))?")


class Resource(msgspec.Struct, frozen=True, omit_defaults=True):
    state: str = "started"
    max_restart: int = 1  # like `max_relocate`, it counts the attempts after the first
    max_relocate: int = 1
    failback: bool = True
    rebalance: bool = True
    after: tuple[tuple[int, int], ...] = ()  # start dependencies, as (guest ID, TCP port or 0)
    comment: str = ""


def guest_of(sid: str) -> int:
    return int(sid.partition(":")[2])


def kind_of(sid: str) -> Kind:
    return Kind.MACHINE if sid.startswith("vm:") else Kind.CONTAINER


def config_path(node: str, sid: str) -> str:
    return f"nodes/{node}/{kind_of(sid).folder}/{guest_of(sid)}.conf"


def sid_of(section: Section) -> str | None:
    """None for a section that names no guest."""
    is_id = section.name.isascii() and section.name.isdecimal() and len(section.name) <= 9
    return f"{section.kind}:{int(section.name)}" if section.kind in KINDS and is_id else None


def parse(data: bytes) -> tuple[dict[str, Resource], list[str]]:
    """The resources, and warnings about invalid entries. An unknown state counts as "ignored"."""
    parsed = sections.parse(data)
    found, notes = {}, [str(note) for note in parsed.notes]
    for section in parsed.sections:
        if (sid := sid_of(section)) is None:
            header = f"{section.kind}: {section.name[:40]}"
            notes.append(Message("{section} is not a guest and is ignored.", section=header))
            continue
        state = _state(section.properties.get("state", "started"))
        if state not in STATES:
            params = {"sid": sid, "states": ", ".join(STATES)}
            notes.append(Message("{sid} has an unknown state and is ignored. Valid states: {states}.", **params))
        found[sid] = Resource(
            state=state if state in STATES else "ignored",
            max_restart=_attempts(section, "max_restart"),
            max_relocate=_attempts(section, "max_relocate"),
            failback=_on_by_default(section, "failback"),
            rebalance=_on_by_default(section, "auto-rebalance"),
            after=_parse_after(section.listed("after")),
            comment=section.properties.get("comment", ""),
        )
    return found, notes


def changed(data: bytes, sid: str, values: Mapping[str, str | None] | None) -> bytes:
    """The file with one resource updated. None deletes a key, or the whole resource. Raises InvalidInput."""
    old = next((each for each in sections.parse(data).sections if sid_of(each) == sid), None)
    kind, name = (old.kind, old.name) if old else sid.split(":")
    if values is None:
        return sections.replaced(data, kind, name, None)
    stored = old.properties if old else {}
    values = {key: text for key, text in values.items() if text != stored.get(key)}  # a stored one may be invalid
    merged = stored | {key: text and _validate(key, text) for key, text in values.items()}
    new = sections.replaced(data, kind, name, Section(kind, name, {key: text for key, text in merged.items() if text}))
    if values.get("after") and _has_cycle(parse(new)[0], sid):
        raise wrong_field("after", Message("The guest would wait for itself."))
    return new


def after_text(resource: Resource) -> str:
    return ",".join(f"{guest_id}:{port}" if port else str(guest_id) for guest_id, port in resource.after)


def _validate(key: str, text: str) -> str:
    if key == "state" and (text := _state(text)) not in STATES:
        raise wrong_field(key, f"Must be one of {', '.join(STATES)}.")
    if key == "after":
        words = Section("", "", {key: text}).listed(key)
        if len(_parse_after(words)) != len(words):
            raise wrong_field(key, Message("Must be like 101, or 101:5432 with a port."))
        return after_text(Resource(after=_parse_after(words)))
    if len(text) > COMMENT_MAX or not text.isprintable():
        raise wrong_field(key, f"Must be one line of at most {COMMENT_MAX} characters.")
    return text.strip()


def _state(text: str) -> str:
    state = text.strip("\"' ").lower()
    return "started" if state == "enabled" else state


def _attempts(section: Section, key: str) -> int:
    text = section.properties.get(key, "")[:9]
    return min(int(text), TRIES_MAX) if is_whole(text) else 1


def _on_by_default(section: Section, key: str) -> bool:
    return key not in section.properties or section.is_on(key)


def _parse_after(words: list[str]) -> tuple[tuple[int, int], ...]:
    found = ((int(each[1]), int(each[2] or 0)) for each in map(_AFTER.fullmatch, words) if each)
    return tuple(each for each in found if each[1] < 65536)


def _has_cycle(resources: Mapping[str, Resource], sid: str) -> bool:
    dependencies = {guest_of(each): {other for other, _ in resource.after} for each, resource in resources.items()}
    seen, stack = set[int](), [guest_of(sid)]
    while stack:
        unvisited = dependencies.get(stack.pop(), set()) - seen
        seen |= unvisited
        stack += unvisited
    return guest_of(sid) in seen
