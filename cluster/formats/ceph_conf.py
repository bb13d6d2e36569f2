"""Ceph's INI syntax, which `ceph.conf` and keyrings share. Pure."""

from __future__ import annotations

import re
from typing import NamedTuple

PATH = "ceph.conf"  # in the store
DEPLOYMENT_PATH = "ceph/deployment.json"  # exists if Quire has deployed the cluster

Sections = dict[str, dict[str, str]]

# A backslash escapes the next character, even a line break. Quotes do not protect `#` or `;`.
_LINE = re.compile(r"((?:\\[\s\S]|[^\\\n#;])*).*\n?")


def lines(text: str) -> list[str]:
    """The logical lines, without comments."""
    return [line.replace("\\\n", "").strip() for line in _LINE.findall(text)]


def parse(text: str) -> Sections:
    """Keys are spelled with underscores, and the last value counts. Invalid lines are skipped."""
    sections: Sections = {}
    name = "global"
    for line in lines(text):
        key, equals, value = map(str.strip, line.partition("="))
        if line.startswith("["):
            name = line[1:].partition("]")[0].strip()
        elif equals:
            unquoted = value[1:-1] if value[:1] + value[-1:] in ('""', "''") else value
            sections.setdefault(name, {})[_normalized(key)] = re.sub(r"\\(.)", r"\1", unquoted)
    return sections


def fsid_of(sections: Sections) -> str:
    return sections.get("global", {}).get("fsid", "").lower()


def monitors_of(sections: Sections, user: str) -> str:
    """The `mon_host` that applies to a client, or else the addresses in the monitors' own sections."""
    for name in (f"client.{user}", "client", "global"):
        if hosts := sections.get(name, {}).get("mon_host"):
            return hosts
    monitors = (settings for name, settings in sections.items() if name.startswith("mon."))
    return ",".join(each["mon_addr"] for each in monitors if each.get("mon_addr"))


def invalid_line(text: str) -> int:
    """The number of the first line that is neither a section nor a setting, or 0. Ceph rejects such a file."""
    for found in _LINE.finditer(text):
        if not re.fullmatch(r"|\[[^\]]+\]|[^=\[][^=]*=.*", found[1].replace("\\\n", "").strip()):
            return text.count("\n", 0, found.start()) + 1
    return 0


def with_value(text: str, section: str, key: str, value: str) -> str:
    """Keeps all other lines, and the spelling and comment of a replaced one. `value` must not need escaping."""
    if parse(text).get(section, {}).get(key) == value:
        return text
    rows = _rows(text)
    texts = [row.code + row.comment for row in rows]
    inside = [index for index, row in enumerate(rows) if row.section == section and row.code.strip()]
    if same := [index for index in inside if rows[index].key == key]:
        row = rows[same[-1]]
        gap = " " if row.comment.strip() else ""
        texts[same[-1]] = f"{row.code.partition('=')[0]}= {value}{gap}{row.comment}"
    elif inside:
        texts.insert(inside[-1] + 1, f"\t{key} = {value}\n")
    else:
        texts += ["\n" if texts and texts[-1].strip() else "", f"[{section}]\n\t{key} = {value}\n"]
    return "".join(texts)


def without_keys(text: str, section: str, *keys: str) -> str:
    """Also removes the section's header if nothing else is left in it."""
    rows = [row for row in _rows(text) if row.section != section or row.key not in keys]
    is_used = any(row.key or row.comment.strip() for row in rows if row.section == section)
    return "".join(row.code + row.comment for row in rows if is_used or row.section != section)


class _Row(NamedTuple):
    section: str
    key: str
    code: str
    comment: str  # with the line break


def _rows(text: str) -> list[_Row]:
    rows, section = [], "global"
    text += "\n" if text and not text.endswith("\n") else ""
    text += "\n" if text.endswith("\\\n") else ""  # or the last value would swallow an added line
    for found in _LINE.finditer(text):
        line = found[1].replace("\\\n", "").strip()
        key, equals, _ = line.partition("=")
        if line.startswith("["):
            section, equals = line[1:].partition("]")[0].strip(), ""
        if found[0]:
            rows.append(_Row(section, _normalized(key) if equals else "", found[1], found[0][len(found[1]) :]))
    return rows


def _normalized(key: str) -> str:
    return re.sub(r"[\s-]+", "_", key.strip())
