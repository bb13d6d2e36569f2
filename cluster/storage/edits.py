"""Validates and applies changes to `storage.cfg`. Each function returns the new file, with only one section changed."""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping

from cluster.errors import Conflict, InvalidInput, NotFound
from cluster.formats import sections
from cluster.formats.sections import Section
from cluster.message import Message
from cluster.storage.definition import LOCAL, LOCAL_PATH, MOUNTS
from cluster.storage.kinds import CONTENT, KINDS
from cluster.storage.settings import REQUIRED, SETTINGS

NAME = re.compile(r"[A-Za-z][A-Za-z0-9_.-]*[A-Za-z0-9]")
NAME_LENGTH_MAX = 100
VALUE_LENGTH_MAX = 4096


def added(data: bytes, kind: str, name: str, given: Mapping[str, str]) -> bytes:
    """Raises InvalidInput, Conflict."""
    if not NAME.fullmatch(name) or len(name) > NAME_LENGTH_MAX:
        raise InvalidInput(
            Message("The storage name is invalid."),
            fields={"storage": Message("must start with a letter and contain only letters, digits and . _ -")},
        )
    if name == LOCAL or any(each.name == name for each in sections.parse(data).sections):
        raise Conflict(f"storage ID '{name}' already defined")
    if kind not in KINDS:
        known = ", ".join(KINDS)
        raise InvalidInput(f"The supported storage types are {known}.", fields={"type": f"must be one of {known}"})
    settings = dict(given)
    if KINDS[kind].is_mounted:
        settings.setdefault("path", f"{MOUNTS}/{name}")
    _check(kind, settings, REQUIRED[kind])
    return sections.replaced(data, kind, name, Section(kind, name, settings), REQUIRED)


def changed(data: bytes, name: str, given: Mapping[str, str], delete: Iterable[str]) -> bytes:
    """Raises NotFound, InvalidInput, Conflict for a type that is not used here."""
    delete = tuple(delete)
    section = _found(data, name)
    if section.kind not in KINDS:
        raise Conflict(
            Message("Storage {name} cannot be edited: type {kind} is not supported.", name=name, kind=section.kind)
        )
    known = SETTINGS[section.kind]
    wrong = {key: "is not a setting of this storage type" for key in delete if key not in known}
    wrong |= {key: "cannot be changed" for key in (*given, *delete) if key in known and known[key].fixed
              and given.get(key) != section.properties.get(key)}  # fmt: skip
    wrong |= {key: "cannot be both set and deleted" for key in given if key in delete}
    if name == LOCAL and "nodes" in given:
        wrong["nodes"] = Message("cannot be set, because local exists on every node")
    _check(section.kind, given, (), wrong)
    kept = {key: value for key, value in section.properties.items() if key not in delete} | dict(given)
    return sections.replaced(data, section.kind, name, Section(section.kind, name, kept), REQUIRED)


def removed(data: bytes, name: str) -> bytes:
    """Raises NotFound, Conflict for `local`."""
    if name == LOCAL:
        raise Conflict(Message("The storage local cannot be removed. Disable it instead."))
    section = _found(data, name)
    return sections.replaced(data, section.kind, name, None)


def _found(data: bytes, name: str) -> Section:
    found = next((each for each in sections.parse(data).sections if each.name == name), None)
    if found is None and name == LOCAL:
        return Section("dir", LOCAL, {"path": LOCAL_PATH, "content": ",".join(CONTENT)})
    if found is None:
        raise NotFound(f"storage '{name[:NAME_LENGTH_MAX]}' does not exist")
    return found


def _check(
    kind: str, given: Mapping[str, str], required: Iterable[str], wrong: Mapping[str, str] | None = None
) -> None:
    problems: dict[str, str] = {key: Message("is required") for key in required if not given.get(key)}
    for key, value in given.items():
        setting = SETTINGS[kind].get(key)
        if setting is None:
            problems[key] = "is not a setting of this storage type"
        elif key not in problems and (len(value) > VALUE_LENGTH_MAX or not setting.check(value)):
            problems[key] = Message("must be {hint}", hint=setting.hint)
    if "content" not in problems and not set(given.get("content", "none").split(",")) <= {"none", *KINDS[kind].content}:
        problems["content"] = Message("can only be {types} on this storage type", types=", ".join(KINDS[kind].content))
    if "format" in SETTINGS[kind] and given.get("format", "raw") not in KINDS[kind].formats:
        problems["format"] = f"must be one of {', '.join(KINDS[kind].formats)}"
    problems |= wrong or {}
    if problems:
        raise InvalidInput(Message("The storage settings are invalid."), fields=problems)
