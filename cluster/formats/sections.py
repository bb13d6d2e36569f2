"""Section files (`domains.cfg`, `storage.cfg`, `jobs.cfg` …): `type: id`, then indented `key value` lines.

One line that does not fit is passed over and told in `notes`; it never costs the others. Keys not known to anybody
survive a rewrite; comments do not, as in Proxmox VE. What the keys mean is each file's own; which of
them can have a trailing comment is in `section_keys.py`.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field

from cluster.formats.section_keys import BOOLEANS, REPEATED, is_typed, value_of
from cluster.formats.text import read_text
from cluster.message import Message

_HEAD = re.compile(r"([a-zA-Z][a-zA-Z0-9_-]*)\s*:\s*(\S+)(?:\s+(?:#.*)?)?")
_PUNCTUATED = re.compile(r"([\w-]+)(?!\s+::)(?:\s*[:=]|(?=#))\s*(.*)")  # not `server ::1`
_TRUE, _FALSE = ("", "1", "y", "yes", "on", "true"), ("0", "n", "no", "off", "false")
_FIRST = ("comment", "disable")


def is_true(value: str) -> bool:
    """A bare key is true. An unreadable value is not."""
    return _unquoted(value) in _TRUE


def is_boolean(value: str) -> bool:
    return _unquoted(value) in (*_TRUE, *_FALSE)


def _unquoted(value: str) -> str:
    return (value.strip("\"'") or value).lower()


def read_property(kind: str, line: str) -> tuple[str, str]:
    """The key, in lower case, and the value of a line that is not blank, in a section of this type."""
    key, *rest = line.strip().split(maxsplit=1)
    if (punctuated := _PUNCTUATED.fullmatch(line.strip())) and is_typed(punctuated[1].lower()):
        key, *rest = punctuated.groups()
    return key.lower(), value_of(kind, key.lower(), "".join(rest))


@dataclass(slots=True)
class Section:
    """A bare key has the value ""."""

    kind: str
    name: str
    properties: dict[str, str] = field(default_factory=dict)

    def is_on(self, key: str) -> bool:
        """False for a missing key."""
        value = self.properties.get(key)
        return value is not None and is_true(value)

    def listed(self, key: str) -> list[str]:
        """A value that names several: divided by commas, semicolons or blanks."""
        return [one for one in re.split(r"[,;\s]+", self.properties.get(key, "")) if one]


@dataclass(frozen=True, slots=True)
class Note:
    """What was passed over, or read only in part, and where."""

    line: int
    sentence: str

    def __str__(self) -> str:
        return Message("Line {line} {sentence}", line=self.line, sentence=self.sentence)


@dataclass(frozen=True, slots=True)
class SectionFile:
    """Sections in the file's order, no two of one type and name."""

    sections: list[Section]
    notes: list[Note]


def parse(data: bytes) -> SectionFile:
    """Never fails."""
    source = read_text(data, code_page="cp1252")
    found: dict[tuple[str, str], Section] = {}
    notes = [Note(number, Message("has bytes that are not UTF-8 text.")) for number in source.damaged]
    current: Section | None = None
    for number, line in enumerate(source.lines, 1):
        if not line.strip() or line.lstrip().startswith("#"):
            continue
        if head := _HEAD.fullmatch(line):
            current = Section(head[1].lower(), head[2])
            if found.pop((current.kind, current.name), None) is not None:
                notes.append(
                    Note(number, Message("defines {name} again; the last definition is used.", name=current.name))
                )
            found[current.kind, current.name] = current
        elif current is not None and line[0].isspace():
            key, value = read_property(current.kind, line)
            if key in REPEATED and key in current.properties:
                current.properties[key] += f"\n{value}"
            elif current.properties.setdefault(key, value) != value:
                notes.append(Note(number, Message("sets {key} again; the first value is used.", key=key)))
            elif key in BOOLEANS and not is_boolean(value):
                notes.append(
                    Note(number, Message("has an invalid value for {key}, which is read as 0. Use 0 or 1.", key=key))
                )
        else:
            notes.append(Note(number, Message("is neither `type: name` nor an indented `key value`, and is ignored.")))
            if not line[0].isspace():
                current = None
    return SectionFile(list(found.values()), sorted(notes, key=lambda note: note.line))


def render(sections: Iterable[Section], required: Mapping[str, tuple[str, ...]] | None = None) -> bytes:
    """`required`: per type, the keys that come before the others; those are in alphabetical order."""
    return "\n".join(_text(one, (required or {}).get(one.kind, ())) for one in sections).encode("utf-8", "replace")


def replaced(
    data: bytes, kind: str, name: str, section: Section | None, required: Mapping[str, tuple[str, ...]] | None = None
) -> bytes:
    """The file with `section` in the place of the one of this type and name, at the end where there was none; None
    takes it away. Every other line stays as it is, comments and what nobody understands included."""
    source = read_text(data)
    text = data.decode("utf-8", "surrogateescape") if source.damaged else source.text
    lines = text.removesuffix("\n").split("\n") if text else []
    own = _lines_of(lines, kind, name)
    new = [] if section is None else _text(section, (required or {}).get(section.kind, ())).split("\n")[:-1]
    if not own and new and lines and lines[-1].strip():
        new = ["", *new]
    place = min(own, default=len(lines))
    before, after = lines[:place], [lines[at] for at in range(place, len(lines)) if at not in own]
    if own and not new and (beside := after[:1] or before[-1:]) and not beside[0].strip():
        del (after or before)[0 if after else -1]  # what stood between this section and the next
    return "".join(line + "\n" for line in [*before, *new, *after]).encode("utf-8", "surrogateescape")


def _lines_of(lines: list[str], kind: str, name: str) -> set[int]:
    """Where in the file this section is, from its head to its last property."""
    own: set[int] = set()
    between: list[int] = []
    inside = False
    for number, line in enumerate(lines):
        if head := _HEAD.fullmatch(line):
            inside, between = (head[1].lower(), head[2]) == (kind, name), []
        elif not line.strip() or line.lstrip().startswith("#"):
            between.append(number)
            continue
        elif not line[0].isspace():
            inside = False
        if inside:
            own |= {*between, number}
            between = []
    return own


def _text(section: Section, required: tuple[str, ...]) -> str:
    leading = [key for key in (*_FIRST, *required) if key in section.properties]
    others = sorted(key for key in section.properties if key not in leading)
    lines = [f"{section.kind}: {section.name}"]
    for key in (*leading, *others):
        text = section.properties[key]
        for value in text.split("\n") if key in REPEATED else [text]:
            lines.append(f"\t{key} {value}" if value else f"\t{key}")
    return "\n".join(lines) + "\n"
