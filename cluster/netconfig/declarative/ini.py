"""The INI files of systemd and NetworkManager, in which sections and keys may repeat. Pure."""

from __future__ import annotations

import copy
import difflib
import re
import urllib.parse
from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import dataclass, field

_TRUE, _FALSE = ("1", "yes", "y", "true", "t", "on"), ("0", "no", "n", "false", "f", "off")
_BLANKS = " \t\r"
Item = tuple[str, ...]  # a section's name, for an entry followed by its key and value; empty for any other line


@dataclass
class Section:
    name: str
    entries: list[tuple[str, str]] = field(default_factory=list)

    def get(self, key: str) -> str:
        return next((value for each, value in reversed(self.entries) if each == key), "")

    def set(self, key: str, *values: str) -> None:
        """Replace the key's values in place. Empty ones are left out."""
        wanted, entries, at = [value for value in values if value], [], None
        for each, value in self.entries:
            if each != key:
                entries.append((each, value))
                continue
            if value in wanted:
                count = wanted.index(value) + 1
                entries += [(key, one) for one in wanted[:count]]
                del wanted[:count]
            at = len(entries)
        at = len(entries) if at is None else at
        self.entries = [*entries[:at], *((key, value) for value in wanted), *entries[at:]]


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
        if [value for each, value in self.entries(section) if each == key] == [value for value in values if value]:
            return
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

    def patch(self, original: bytes, *, continuation: bool, aliases: Mapping[str, str] = {}) -> bytes:
        """The original file with these settings. Comments and unchanged entries keep their bytes."""
        lines = list(_lines(original, continuation, aliases))
        places = [index for index, (item, _) in enumerate(lines) if item]
        empty = {
            each.name
            for each in parse(original, continuation=continuation, aliases=aliases).sections
            if not each.entries
        }
        new: list[Item] = []
        for each in (each for each in self.sections if each.entries or each.name in empty):
            new += [(each.name,), *((each.name, *entry) for entry in each.entries)]
        texts, ending = [text for _, text in lines] + [""], "\r\n" if b"\r\n" in original else "\n"
        matcher = difflib.SequenceMatcher(None, [lines[index][0] for index in places], new, autojunk=False)
        for tag, first, last, start, end in matcher.get_opcodes():
            if tag != "equal":
                for index in places[first:last]:
                    texts[index] = ""
                added = (f"{item[1]}={item[2]}\n" if item[1:] else f"\n[{item[0]}]\n" for item in new[start:end])
                at = places[first] if first < last else places[first - 1] + 1 if first else 0
                texts[at] = "".join(added).replace("\n", ending) + texts[at]
        return "".join(texts).encode(errors="surrogateescape")


def parse(data: bytes, *, continuation: bool, aliases: Mapping[str, str] = {}) -> Document:
    """Skips comments and whatever the managers skip. With `continuation`, a final backslash joins two lines."""
    document = Document()
    for item, _ in _lines(data, continuation, aliases):
        if item[1:]:
            document.sections[-1].entries.append((item[1], item[2]))
        elif item:
            document.add(item[0])
    return document


def _lines(data: bytes, continuation: bool, aliases: Mapping[str, str]) -> Iterator[tuple[Item, str]]:
    """`aliases` are other names of sections."""
    section, pending, text = None, "", ""
    physical = data.decode("utf-8-sig", "surrogateescape").removesuffix("\n").split("\n")
    for count, raw in enumerate([*physical, ""]):
        if count == len(physical) and not pending:
            return
        text, line = f"{text}{raw}\n", raw.removesuffix("\r")
        if line.lstrip(_BLANKS).startswith(("#", ";")):
            if pending:
                continue
            line = ""
        if continuation and line.endswith("\\"):
            pending += line[:-1] + " "
            continue
        line = (pending + line).strip(_BLANKS)
        if line.startswith("[") and line.endswith("]"):
            section = aliases.get(line[1:-1], line[1:-1])
            yield (section,), text
        elif "=" in line and section is not None:
            key, _, value = line.partition("=")
            yield (section, key.strip(_BLANKS), value.strip(_BLANKS)), text
        else:
            yield (), text
        pending = text = ""


def boolean(value: str, default: bool = False) -> bool:
    return value.lower() in _TRUE or (default and value.lower() not in _FALSE)


def number(value: str) -> int:
    return int(value) if re.fullmatch("[0-9]{1,10}", value) else 0


def quote(text: str) -> str:
    """Any text as one value that neither format interprets."""
    return re.sub("^ | $", "%20", urllib.parse.quote(text, safe=" ,:/()"))


def unquote(value: str) -> str:
    return urllib.parse.unquote(value)
