"""Applies one API change to a firewall config. `findings.py` checks whether its rules are still valid."""

from __future__ import annotations

import re
from collections.abc import Mapping
from dataclasses import dataclass

from cluster.errors import Conflict, InvalidInput, NotFound, wrong_field
from cluster.firewall.file import NAME, FirewallFile, Row, Section
from cluster.firewall.options import Level, normal
from cluster.message import Message

RULES_MAX = 1000  # in one list
_WORD = re.compile(r"[\w.:,/+-]*", re.ASCII)
_NEEDED = {"rules": ("type", "action"), "aliases": ("name", "cidr"), "entries": ("cidr",)}


@dataclass(frozen=True, slots=True)
class Edit:
    """`part`: options, rules, aliases, sets, entries or groups; `act`: add, change or remove. `section` is the group of
    a rule or the set of an entry; `key` a position, a name or an address. An empty value is deleted."""

    part: str
    act: str
    values: Mapping[str, str]
    key: str = ""
    section: str = ""


def apply(file: FirewallFile, level: Level, edit: Edit) -> None:
    """Raises InvalidInput, NotFound, Conflict."""
    is_elsewhere = {"cluster": (), "node": ("aliases", "sets", "entries", "groups"), "guest": ("groups",)}[level]
    if edit.part in is_elsewhere:
        raise InvalidInput(f"This firewall has no {edit.part}.")
    if edit.part == "options":
        given = {key: text for key, text in edit.values.items() if text != file.options.get(key)}
        for key, text in given.items():
            if text and not (key.isidentifier() and normal(level, key, text)):
                raise wrong_field(key, Message("is not allowed here"))
        file.options = _filled(file.options | {key: normal(level, key, text) for key, text in given.items()})
        return
    values = {key: _cleaned(key, text) for key, text in edit.values.items()}
    if edit.part in ("sets", "groups"):
        _sections(file.sets if edit.part == "sets" else file.groups, edit, values)
    elif edit.part == "rules":
        _rules(_section(file.groups, edit.section, "security group").rows if edit.section else file.rules, edit, values)
    elif edit.part == "entries":
        _named(_section(file.sets, edit.section, "IPSet").rows, "cidr", edit, values)
    else:
        _named(file.aliases, "name", edit, values)


def _rules(rules: list[Row], edit: Edit, values: Row) -> None:
    """A new rule is inserted first, and is disabled by default."""
    if edit.act == "add":
        if len(rules) >= RULES_MAX:
            raise Conflict(
                Message("A list can have at most {count} rules. Use an IP set for many addresses.", count=RULES_MAX)
            )
        rules.insert(0, _whole(edit.part, values))
        return
    if not edit.key.isdecimal() or (position := int(edit.key)) >= len(rules):
        raise NotFound(f"no rule at position {edit.key}")
    rule = rules.pop(position)
    if values.get("moveto", "").isdecimal():  # before the one that stood there; nothing else changes
        rules.insert(int(values["moveto"]) - (int(values["moveto"]) > position), rule)
    elif edit.act == "change":
        rules.insert(position, _whole(edit.part, rule | values))


def _named(rows: list[Row], by: str, edit: Edit, values: Row) -> None:
    names = [same(row[by]) for row in rows]
    if edit.act != "add" and same(edit.key) not in names:
        raise NotFound(f"no such {'alias' if by == 'name' else 'IP/Network'} '{edit.key}'")
    at = len(rows) if edit.act == "add" else names.index(same(edit.key))
    if same(values.get(by, "")) in names[:at] + names[at + 1 :]:
        raise wrong_field(by, Message("'{name}' already exists", name=values[by]))
    rows[at : at + 1] = [] if edit.act == "remove" else [_whole(edit.part, next(iter(rows[at:]), {}) | values)]


def _sections(sections: dict[str, Section], edit: Edit, values: Row) -> None:
    title = "IPSet" if edit.part == "sets" else "security group"
    section = Section() if edit.act == "add" else _section(sections, edit.key, title)
    sections.pop(edit.key.lower(), None)
    if edit.act == "remove":
        if section.rows and values.get("force") != "1":
            raise Conflict(f"{title} '{edit.key}' is not empty")
        return
    if (name := _cleaned("name", values.get("name", "")).lower()) in sections:
        raise wrong_field("name" if edit.part == "sets" else "group", Message("'{name}' already exists", name=name))
    sections[name] = Section(values.get("comment", section.comment), section.rows)


def same(name: str) -> str:
    return name.lower().removesuffix("/128" if ":" in name else "/32")


def _section(sections: Mapping[str, Section], name: str, title: str) -> Section:
    if name.lower() not in sections:
        raise NotFound(f"no such {title} '{name}'")
    return sections[name.lower()]


def _whole(part: str, row: Row) -> Row:
    if missing := [key for key in _NEEDED[part] if not row.get(key)]:
        raise wrong_field(missing[0], Message("is required"))
    if part == "rules":
        row = row | {"enable": str(int(row.get("enable", "") not in ("", "0")))}
        row["action"] = row["action"] if row["type"] == "group" else row["action"].upper()
    return _filled(row)


def _cleaned(key: str, text: str) -> str:
    """Accepts lists separated by spaces or semicolons, and pasted quotes."""
    if key == "comment":
        return " ".join(text.split())
    text = re.sub(r",?[-–],?", "-", re.sub(r"[\s,;]+", ",", text.strip(" \t\r\n,;\"'“”„")))
    if key == "name" and not re.fullmatch(NAME, text):
        raise wrong_field(key, Message("must be a letter, then letters, digits, - and _"))
    if not _WORD.fullmatch(text):
        raise wrong_field(key, Message("is not allowed here"))
    return text


def _filled(row: Row) -> Row:
    return {key: text for key, text in row.items() if text}
