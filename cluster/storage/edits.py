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
from cluster.storage.settings import REQUIRED, SETTINGS, forbidding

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
    settings = _normal(kind, given)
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
    known, stored = SETTINGS[section.kind], _normal(section.kind, section.properties)
    wrong = {key: "is not a setting of this storage type" for key in delete if key not in known and key not in stored}
    wrong |= {key: "cannot be both set and deleted" for key in given if key in delete}
    # Dialogs and API clients repeat the stored values, which must not block a change even if they are invalid.
    given = _normal(section.kind, {key: value for key, value in given.items() if value != section.properties.get(key)})
    # Another spelling of a stored value replaces it where possible, because it may be a correction.
    given = {
        key: value
        for key, value in given.items()
        if value != stored.get(key) or not (_problem(section.kind, key, value) or known[key].fixed)
    }
    wrong |= {
        key: "cannot be changed" for key in (*given, *stored.keys() & delete) if key in known and known[key].fixed
    }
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


def _normal(kind: str, given: Mapping[str, str]) -> dict[str, str]:
    known = SETTINGS[kind]
    return {key: known[key].normal(value.strip(" ")) if key in known else value for key, value in given.items()}


def _problem(kind: str, key: str, value: str) -> str:
    setting = SETTINGS[kind].get(key)
    if setting is None:
        return "is not a setting of this storage type"
    if len(value) > VALUE_LENGTH_MAX:
        return Message("must have at most {count} characters", count=VALUE_LENGTH_MAX)
    starts_comment = "#" in value and sections.read_property(kind, f"{key} {value}")[1] != value
    return setting.problem(value) or (forbidding("#") if starts_comment else "")


def _check(
    kind: str, given: Mapping[str, str], required: Iterable[str], wrong: Mapping[str, str] | None = None
) -> None:
    problems = {key: problem for key, value in given.items() if (problem := _problem(kind, key, value))}
    problems |= {key: Message("is required") for key in required if not given.get(key)}
    if "content" not in problems and not set(given.get("content", "none").split(",")) <= {"none", *KINDS[kind].content}:
        problems["content"] = Message("can only be {types} on this storage type", types=", ".join(KINDS[kind].content))
    if "format" in SETTINGS[kind] and given.get("format", "raw") not in KINDS[kind].formats:
        problems["format"] = f"must be one of {', '.join(KINDS[kind].formats)}"
    problems |= wrong or {}
    if problems:
        raise InvalidInput(Message("The storage settings are invalid."), fields=problems)
