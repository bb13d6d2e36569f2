"""Ceph's INI syntax, which `ceph.conf` and keyrings share. Pure."""

from __future__ import annotations

import re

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
            sections.setdefault(name, {})[re.sub(r"[\s-]+", "_", key)] = re.sub(r"\\(.)", r"\1", unquoted)
    return sections


def monitors_of(sections: Sections, user: str) -> str:
    """The `mon_host` that applies to a client, or else the addresses in the monitors' own sections."""
    for name in (f"client.{user}", "client", "global"):
        if hosts := sections.get(name, {}).get("mon_host"):
            return hosts
    monitors = (settings for name, settings in sections.items() if name.startswith("mon."))
    return ",".join(each["mon_addr"] for each in monitors if each.get("mon_addr"))
