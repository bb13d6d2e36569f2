"""The INI files of systemd and NetworkManager, in which sections and keys may repeat. Pure."""

from __future__ import annotations

import copy
import re
import urllib.parse
from collections.abc import Callable, Iterable
from dataclasses import dataclass, field

_TRUE, _FALSE = ("1", "yes", "y", "true", "t", "on"), ("0", "no", "n", "false", "f", "off")
_BLANKS = " \t\r"


@dataclass
class Section:
    name: str
    entries: list[tuple[str, str]] = field(default_factory=list)

    def get(self, key: str) -> str:
        return next((value for each, value in reversed(self.entries) if each == key), "")

    def set(self, key: str, *values: str) -> None:
        """Replace the key's values in place. Empty ones are left out."""
        at = next((index for index, (each, _) in enumerate(self.entries) if each == key), len(self.entries))
        self.entries = [entry for entry in self.entries if entry[0] != key]
        self.entries[at:at] = [(key, value) for value in values if value]


@dataclass
class Document:
    sections: list[Section] = field(default_factory=list)

    def copy(self) -> Document:
        return copy.deepcopy(self)

    def named(self, name: str) -> list[Section]:
        return [each for each in self.sections if each.name == name]

    def entries(self, section: str) -> list[tuple[str, str]]:
        return [entry for each in self.named(section) for entry in each.entries]

    def get(self, section: str, key: str) -> str:
        """The last value wins."""
        return Section(section, self.entries(section)).get(key)

    def values(self, section: str, key: str) -> list[str]:
        """The values of a key that may repeat. An empty one resets the list."""
        found: list[str] = []
        for each, value in self.entries(section):
            if each == key:
                found = [*found, value] if value else []
        return found

    def words(self, section: str, key: str) -> list[str]:
        return " ".join(self.values(section, key)).split()

    def set(self, section: str, key: str, *values: str) -> None:
        """Replace the key's values; without any, remove it."""
        if any(values) and not self.named(section):
            self.add(section)
        for index, each in enumerate(self.named(section)):
            each.set(key, *(() if index else values))

    def add(self, section: str, **entries: str) -> None:
        self.sections.append(Section(section, [(key, value) for key, value in entries.items() if value]))

    def drop(self, sections: Iterable[Section]) -> None:
        dropped = {id(each) for each in sections}
        self.sections = [each for each in self.sections if id(each) not in dropped]

    def select(self, wanted: Callable[[str, str], bool]) -> Document:
        """A copy with the entries for whose section and key `wanted` is true."""
        kept = (Section(each.name, [e for e in each.entries if wanted(each.name, e[0])]) for each in self.sections)
        return Document([each for each in kept if each.entries])

    def render(self, header: str = "") -> bytes:
        blocks = ["".join(f"# {line}\n" for line in header.splitlines())] if header else []
        for each in self.sections:
            if each.entries:
                blocks.append(f"[{each.name}]\n" + "".join(f"{key}={value}\n" for key, value in each.entries))
        return "\n".join(blocks).encode(errors="surrogateescape")


def parse(data: bytes, *, continuation: bool) -> Document:
    """Skips comments and whatever the managers skip. With `continuation`, a final backslash joins two lines."""
    document, pending = Document(), ""
    for raw in [*re.split(r"\r?\n", data.decode("utf-8-sig", "surrogateescape")), ""]:
        if raw.lstrip(_BLANKS).startswith(("#", ";")):
            continue
        if continuation and raw.endswith("\\"):
            pending += raw[:-1] + " "
            continue
        line, pending = (pending + raw).strip(_BLANKS), ""
        if line.startswith("[") and line.endswith("]"):
            document.add(line[1:-1])
        elif "=" in line and document.sections:
            key, _, value = line.partition("=")
            document.sections[-1].entries.append((key.strip(_BLANKS), value.strip(_BLANKS)))
    return document


def boolean(value: str, default: bool = False) -> bool:
    return value.lower() in _TRUE or (default and value.lower() not in _FALSE)


def number(value: str) -> int:
    return int(value) if re.fullmatch("[0-9]{1,10}", value) else 0


def quote(text: str) -> str:
    """Any text as one value that neither format interprets."""
    return re.sub("^ | $", "%20", urllib.parse.quote(text, safe=" ,:/()"))


def unquote(value: str) -> str:
    return urllib.parse.unquote(value)
