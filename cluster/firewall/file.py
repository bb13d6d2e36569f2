"""A firewall's file, `cluster.fw`, `host.fw` or `<id>.fw`: read and written. What it means is not looked at here.

A rule is what the API has of it. A line that cannot be read is told, and kept as a comment when the file is written.
"""

from __future__ import annotations

import re
from dataclasses import dataclass, field

from cluster.formats.text import read_text
from cluster.message import Message

Row = dict[str, str]
NAME = r"[A-Za-z][A-Za-z0-9_-]{0,63}"
# As they are written, and as the API calls them.
OPTIONS = {
    "i": "iface", "source": "source", "dest": "dest", "p": "proto", "dport": "dport", "sport": "sport", "log": "log",
    "icmp-type": "icmp-type",
}  # fmt: skip
_HEAD = re.compile(rf"\[\s*(?:(options|aliases|rules)|(ipset|group)\s+({NAME}))\s*\]", re.IGNORECASE | re.ASCII)
_RULE = re.compile(r"(\|?)\s*(in|out|forward|group)\s+([\w-]+)(?:\((\w+)\))?(\s.*)?", re.IGNORECASE | re.ASCII)


@dataclass(slots=True)
class Section:
    """A set, whose rows are {cidr, nomatch?, comment?}, or a group of rules."""

    comment: str = ""
    rows: list[Row] = field(default_factory=list)


@dataclass(slots=True)
class FirewallFile:
    """Aliases are {name, cidr, comment?}. Sets and groups are kept by their names in lower case."""

    options: Row = field(default_factory=dict)
    aliases: list[Row] = field(default_factory=list)
    sets: dict[str, Section] = field(default_factory=dict)
    groups: dict[str, Section] = field(default_factory=dict)
    rules: list[Row] = field(default_factory=list)
    comments: list[str] = field(default_factory=list)
    notes: list[str] = field(default_factory=list)


def parse(data: bytes) -> FirewallFile:
    """Never fails."""
    found, kind, rows = FirewallFile(), "", list[Row]()
    for number, line in enumerate(read_text(data, "cp1252").lines, 1):
        text, _, comment = (" ".join(each.split()) for each in line.partition("#"))
        if not text:
            found.comments += [comment] if comment else []
        elif head := _HEAD.fullmatch(text):
            kind = (head[1] or head[2]).lower()
            if head[3]:
                sections = found.sets if kind == "ipset" else found.groups
                rows = sections.setdefault(head[3].lower(), Section(comment)).rows
            else:
                rows = found.rules if kind == "rules" else found.aliases
        elif kind == "options" and (pair := re.fullmatch(r"(\w+)\s*:\s*(\S.*)", text)):
            found.options[pair[1].lower()] = pair[2]
        elif row := _row(kind, text):
            rows.append(row | ({"comment": comment} if comment else {}))
        else:
            kind = "" if text.startswith("[") else kind  # what follows belongs to no section that is known
            found.notes.append(Message("Line {number} is invalid and is ignored.", number=number))
            found.comments.append(line.strip())
    return found


def render(file: FirewallFile) -> bytes:
    blocks = [_block("OPTIONS", "", [f"{key}: {text}" for key, text in file.options.items()])] * bool(file.options)
    if file.aliases:
        blocks.append(_block("ALIASES", "", [_line(f"{row['name']} {row['cidr']}", row) for row in file.aliases]))
    for name, each in sorted(file.sets.items()):
        lines = [_line("!" * (row.get("nomatch") == "1") + row["cidr"], row) for row in each.rows]
        blocks.append(_block(f"IPSET {name}", each.comment, lines))
    groups = [(f"group {name}", each) for name, each in sorted(file.groups.items())]
    for head, each in [("RULES", Section(rows=file.rules))] * bool(file.rules) + groups:
        blocks.append(_block(head, each.comment, [_line(rule_text(row), row) for row in each.rows]))
    return ("".join(f"# {line}\n" for line in file.comments) + "".join(blocks)).encode(errors="replace")


def rule_text(rule: Row) -> str:
    action = f"{rule['macro']}({rule['action']})" if "macro" in rule else rule["action"]
    options = "".join(f" -{written} {rule[name]}" for written, name in OPTIONS.items() if name in rule)
    return f"{'' if rule.get('enable') == '1' else '|'}{rule['type'].upper()} {action}{options}"


def _row(kind: str, text: str) -> Row | None:
    if kind == "aliases" and (alias := re.fullmatch(rf"({NAME})\s+(\S+)", text)):
        return {"name": alias[1], "cidr": alias[2]}
    if kind == "ipset" and (entry := re.fullmatch(r"(!?)\s*([^\s\[]+)", text)):
        return {"cidr": entry[2]} | ({"nomatch": "1"} if entry[1] else {})
    if kind not in ("rules", "group") or not (found := _RULE.fullmatch(text)):
        return None
    rule = {"enable": "0" if found[1] else "1", "type": found[2].lower(), "action": found[4] or found[3]}
    rule |= {"macro": found[3]} if found[4] else {}
    if rule["type"] != "group":
        rule["action"] = rule["action"].upper()
    words = ",".join(part.strip() for part in (found[5] or "").split(",")).split()
    for option, value in zip(words[::2], [*words[1::2], ""], strict=False):
        name = (OPTIONS | {"proto": "proto"}).get(option.lower().lstrip("-"))
        if not name or not value or name in rule:
            return None
        rule[name] = value
    return rule


def _line(text: str, row: Row) -> str:
    return f"{text} # {row['comment']}" if row.get("comment") else text


def _block(head: str, comment: str, lines: list[str]) -> str:
    return _line(f"[{head}]", {"comment": comment}) + "\n\n" + "".join(f"{line}\n" for line in lines) + "\n"
