"""Applies one API change to a firewall config. `findings.py` checks whether its rules are still valid."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from ipaddress import IPv4Network, IPv6Network, ip_network

from cluster.errors import Conflict, InvalidInput, NotFound, wrong_field
from cluster.firewall.file import NAME, FirewallFile, Row, Section
from cluster.firewall.options import Level, normal
from cluster.firewall.protocols import MACROS
from cluster.message import Message

RULES_MAX = 1000  # in one list
_WORD = re.compile(r"[\w.:,/+-]*", re.ASCII)
_NAME_FIELDS = {"aliases": "name", "entries": "cidr", "sets": "name", "groups": "group"}
_MACRO_NAMES = {name.lower(): name for name in MACROS}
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

    @property
    def renames_group(self) -> bool:
        return (self.part, self.act) == ("groups", "change")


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
        if edit.renames_group:
            follow_rename(file, edit)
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
    moveto = int(values["moveto"]) if values.get("moveto", "").isdecimal() else position
    if moveto != position:  # before the rule at that position; nothing else changes
        rules.insert(moveto - (moveto > position), rule)
    elif edit.act == "change":
        rules.insert(position, _whole(edit.part, rule | values))


def _named(rows: list[Row], by: str, edit: Edit, values: Row) -> None:
    """Aliases or the entries of an IP set. As in Proxmox VE, they are sorted, and deleting a missing one succeeds.

    An update keeps the values that it omits: dropping `nomatch` would add the excluded addresses to the set."""
    found = [] if edit.act == "add" else _positions([row[by] for row in rows], edit.key)
    if edit.act == "remove":
        rows[:] = [row for at, row in enumerate(rows) if at not in found]
        return
    if edit.act == "change" and not found:
        raise _missing(edit.part, edit.key)
    at = found[0] if found else len(rows)
    if same(values.get(by, "")) in (same(row[by]) for row in rows[:at] + rows[at + 1 :]):
        raise _exists(edit.part, values[by])
    rows[at : at + 1] = [_whole(edit.part, (rows[at] if found else {}) | values)]
    rows.sort(key=lambda row: row[by].lower())


def _sections(sections: dict[str, Section], edit: Edit, values: Row) -> None:
    title = "IPSet" if edit.part == "sets" else "security group"
    if edit.act == "change" and edit.key.lower() not in sections:
        raise _missing(edit.part, edit.key)
    section = Section() if edit.act == "add" else _section(sections, edit.key, title)
    sections.pop(edit.key.lower(), None)
    if edit.act == "remove":
        if section.rows and values.get("force") != "1":
            raise Conflict(f"{title} '{edit.key}' is not empty")
        return
    if (name := _cleaned("name", values.get("name", "")).lower()) in sections:
        raise _exists(edit.part, name)
    sections[name] = Section(values.get("comment", section.comment), section.rows)


def follow_rename(file: FirewallFile, edit: Edit) -> bool:
    """Updates the rules that refer to a renamed security group. Returns whether there were any."""
    old, new = edit.key.lower(), _cleaned("name", edit.values["name"]).lower()
    rules = [rule for rule in file.rules if (rule["type"], rule["action"].lower()) == ("group", old) and old != new]
    for rule in rules:
        rule["action"] = new
    return bool(rules)


def _missing(part: str, name: str) -> NotFound:
    """API clients match these texts, and the status 400 that the field causes."""
    reason = {
        "aliases": Message("no such alias '{name}'", name=name),
        "entries": Message("no such IP/Network '{name}'", name=name),
        "sets": Message("IPSet '{name}' does not exist", name=name),
        "groups": Message("Security group '{name}' does not exist", name=name),
    }[part]
    return NotFound(reason, fields={_NAME_FIELDS[part]: reason})


def _exists(part: str, name: str) -> InvalidInput:
    reason = {
        "aliases": Message("alias '{name}' already exists", name=name),
        "entries": Message("address '{name}' already exists", name=name),
        "sets": Message("IPSet '{name}' already exists", name=name),
        "groups": Message("Security group '{name}' already exists", name=name),
    }[part]
    return wrong_field(_NAME_FIELDS[part], reason)


def same(name: str) -> str:
    return name.lower().removesuffix("/128" if ":" in name else "/32")


def _positions(names: Sequence[str], key: str) -> list[int]:
    """Where `key` is among the names or addresses. Without an exact match, every spelling of its network counts."""
    if exact := [at for at, name in enumerate(names) if same(name) == same(key)]:
        return exact
    network = _network(key)
    return [at for at, name in enumerate(names) if network is not None and _network(name) == network]


def _network(text: str) -> IPv4Network | IPv6Network | None:
    try:
        return ip_network(text, strict=False)
    except ValueError:
        return None


def _section(sections: Mapping[str, Section], name: str, title: str) -> Section:
    if name.lower() not in sections:
        raise NotFound(f"no such {title} '{name}'")
    return sections[name.lower()]


def _whole(part: str, row: Row) -> Row:
    if absent := [key for key in _NEEDED[part] if not row.get(key)]:
        raise wrong_field(absent[0], Message("is required"))
    if part == "rules":
        row = row | {"enable": str(int(row.get("enable", "") not in ("", "0")))}
        row["action"] = row["action"] if row["type"] == "group" else row["action"].upper()
        row["macro"] = _MACRO_NAMES.get(row.get("macro", "").lower(), row.get("macro", ""))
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
