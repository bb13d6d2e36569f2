"""corosync.conf text → `Document`, as corosync itself reads it (exec/coroparse.c), line by line.

A line opens a section, closes one, or has a key with the rest of the line as its value; only one that begins with `#`
is a comment. What corosync reads otherwise than it looks is noted with its line, and what it cannot read, or not in one
way only, refused. Input is capped in size and depth before any work. Next: `document.py`.
"""

from __future__ import annotations

import re
import unicodedata
from dataclasses import dataclass, field
from typing import NoReturn

from cluster.corosync.conf.document import DOCUMENT_SIZE_MAX, Document, Section, link_number
from cluster.errors import InvalidInput
from cluster.formats.sections import Note
from cluster.formats.text import read_text
from cluster.message import Message, joined

DEPTH_MAX = 6
LINE_MAX = 510  # bytes, comments as well: corosync reads no longer ones
KEY_MAX = 64  # characters
VALUE_MAX = 255  # characters; corosync itself stores no more
KEY = re.compile(rf"[A-Za-z0-9_][A-Za-z0-9_.-]{{0,{KEY_MAX - 1}}}")
VALUE = re.compile(r"[ \t!-~]+")  # printable ASCII; blanks inside
REMARK = re.compile(r"(?:^|(?<![ \t])[ \t]+)#.*")
REPEATABLE = frozenset({"node", "interface", "member", "logger_subsys", "logging_daemon", "uidgid"})
TOP = frozenset({"totem", "nodelist", "quorum", "logging"})
# What decides who is a member, who votes and what is encrypted: written otherwise, corosync passes over it.
SMALL = TOP | {
    "node", "interface", "device", "net", "version", "cluster_name", "config_version", "transport", "secauth",
    "crypto_cipher", "crypto_hash", "provider", "two_node", "expected_votes", "name", "nodeid", "quorum_votes",
    "linknumber", "ringnumber", "model", "host", "algorithm", "votes", "tls",
}  # fmt: skip
_BLANKS = " \t"  # not str.strip(): Unicode has blanks corosync does not know


@dataclass(slots=True)
class _Open:
    """A section being read, and the line it began in."""

    name: str
    line: int = 0
    values: dict[str, str] = field(default_factory=dict)
    sections: list[tuple[str, Section]] = field(default_factory=list)


def parse(text: bytes | str) -> Document:
    """Read a corosync.conf. Empty text is an empty document. Raises `InvalidInput` naming the line."""
    source = text.encode() if isinstance(text, str) else bytes(text)
    if len(source) > DOCUMENT_SIZE_MAX:
        raise InvalidInput(Message("corosync.conf is larger than {size} KiB.", size=DOCUMENT_SIZE_MAX // 1024))
    read = read_text(source)
    if read.oddity:
        _refuse(
            1,
            Message(
                "the file has {oddity}, which corosync does not read; save it as plain UTF-8 text.", oddity=read.oddity
            ),
        )
    reader = _Reader(frozenset(read.damaged))
    for number, line in enumerate(read.lines, start=1):
        reader.take(number, line)
    return Document(reader.end(), source, tuple(reader.notes))


def as_corosync_reads(data: bytes) -> bytes:
    """The same text in plain UTF-8, with line ends corosync knows. What it reads as it is stays as it is."""
    read = read_text(data)
    return read.text.encode() if read.oddity else data


def _refuse(line: int, sentence: str, text: str = "") -> NoReturn:
    sentence = joined((sentence, _odd_character(text)))
    raise InvalidInput(Message("corosync.conf, line {line}: {sentence}", line=line, sentence=sentence))


class _Reader:
    def __init__(self, damaged: frozenset[int]) -> None:
        self.notes: list[Note] = []
        self._damaged = damaged
        self._stack = [_Open("")]

    def take(self, number: int, line: str) -> None:
        if len(line.encode()) > LINE_MAX:
            _refuse(number, Message("the line is longer than {line_max} bytes.", line_max=LINE_MAX))
        content = line.strip(_BLANKS)
        if not content or content.startswith("#"):
            return
        if number in self._damaged:
            _refuse(number, Message("a character is not written in UTF-8."))
        before, opens, after = content.partition("{")
        key, has_value, value = content.partition(":")
        if opens:
            self._open(number, before.rstrip(_BLANKS), after)
        elif has_value:
            self._value(number, key.rstrip(_BLANKS), value.strip(_BLANKS))
        elif content == "}":
            self._close(number)
        elif content.startswith("}"):
            _refuse(number, Message("a closing brace needs a line of its own, without a comment."), content)
        else:
            _refuse(number, Message("expected a section, a closing brace or key: value."), content)

    def end(self) -> Section:
        if len(self._stack) > 1:
            _refuse(self._stack[1].line, Message("section {name} is not closed.", name=self._stack[1].name))
        return Section.of(self._stack[0].values, self._stack[0].sections)

    def _open(self, number: int, name: str, after: str) -> None:
        if ":" in name:
            _refuse(number, Message("a value cannot contain a brace."))
        self._check_name(number, name)
        if after:
            _refuse(number, Message("nothing may follow the brace that opens {name}, no comment either.", name=name))
        around = next((one for one in self._stack[1:] if name in TOP or one.name == name == "node"), None)
        if around is not None:
            _refuse(
                number,
                Message(
                    "{name} begins inside {outer} (line {line}): a closing brace is missing.",
                    name=name,
                    outer=around.name,
                    line=around.line,
                ),
            )
        if len(self._stack) > DEPTH_MAX:
            _refuse(number, Message("sections are nested deeper than {depth_max}.", depth_max=DEPTH_MAX))
        above = self._stack[-1]
        if name not in REPEATABLE and any(found == name for found, _ in above.sections):
            _refuse(number, Message("section {name} appears twice.", name=name))
        if name in above.values:
            _refuse(number, Message("{name} is both a key and a section.", name=name))
        self._stack.append(_Open(name, number))

    def _close(self, number: int) -> None:
        if len(self._stack) == 1:
            _refuse(number, Message("a closing brace without a section."))
        done = self._stack.pop()
        self._stack[-1].sections.append((done.name, Section.of(done.values, done.sections)))

    def _value(self, number: int, key: str, given: str) -> None:
        self._check_name(number, key)
        value = REMARK.sub("", given, count=1)
        if not value:
            _refuse(number, Message("key {key} has no value.", key=key))
        if not VALUE.fullmatch(given):
            _refuse(number, Message("the value of {key} cannot be read.", key=key), given)
        if len(value) > VALUE_MAX:
            _refuse(
                number,
                Message("the value of {key} is longer than {value_max} characters.", key=key, value_max=VALUE_MAX),
            )
        if "}" in value:
            _refuse(number, Message("a value cannot contain a brace."))
        section = self._stack[-1]
        if key in section.values:
            _refuse(number, Message("key {key} appears twice in one section.", key=key))
        if any(found == key for found, _ in section.sections):
            _refuse(number, Message("{key} is both a key and a section.", key=key))
        section.values[key] = value
        if value != given:
            sentence = Message(
                "gives {key} the value “{given}”: for corosync a comment needs a line of its own.", key=key, given=given
            )
            self.notes.append(Note(number, sentence))

    def _check_name(self, number: int, name: str) -> None:
        if not KEY.fullmatch(name):
            _refuse(number, Message("a name may contain only letters, digits and underscores."), name)
        small = name.lower()
        if name != small and (small in SMALL or link_number(small) is not None):
            self.notes.append(
                Note(
                    number, Message("has {name}; corosync accepts only the lowercase {small}.", name=name, small=small)
                )
            )


def _odd_character(text: str) -> str:
    """Names the first character that is not printable ASCII: it may be invisible, like a zero-width space."""
    found = next((char for char in text if not VALUE.fullmatch(char)), "")
    if not found:
        return ""
    if found.isprintable():
        return Message("It has the character “{character}”.", character=found)
    name = unicodedata.name(found, Message("a control character"))
    return Message("It has an invisible character: U+{code}, {name}.", code=f"{ord(found):04X}", name=name)
