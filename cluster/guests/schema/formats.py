"""The formats of single values. Each one checks a text and returns it in canonical form. Pure."""

from __future__ import annotations

import difflib
import ipaddress
import re
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from enum import Enum
from typing import ClassVar

from cluster.message import Message, joined

TRUE_WORDS, FALSE_WORDS = ("1", "on", "yes", "true"), ("0", "off", "no", "false")
ANY_TEXT = Message("text")
_COMPARED = 64  # characters of a misspelled word that are compared


class Type(Enum):
    """The JSON type of a value in the API. Config files hold text."""

    BOOLEAN = "boolean"
    INTEGER = "integer"
    NUMBER = "number"
    TEXT = "text"


class Format:
    type: ClassVar[Type] = Type.TEXT

    @property
    def expected(self) -> str:
        """Completes the sentence "The value must be …"."""
        raise NotImplementedError

    def normal(self, text: str) -> str:
        """Raises ValueError with the reason."""
        raise NotImplementedError

    def has_type(self, text: str) -> bool:
        """Whether even an invalid value is of this format's type, such as a number that is out of range."""
        return self.type is Type.TEXT

    def refusal(self, hint: str = "") -> ValueError:
        return ValueError(joined([Message("must be {expected}", expected=self.expected), hint]))


class Boolean(Format):
    type = Type.BOOLEAN

    @property
    def expected(self) -> str:
        return Message("1 or 0")

    def normal(self, text: str) -> str:
        if text.lower() not in TRUE_WORDS + FALSE_WORDS:
            raise self.refusal()
        return "1" if text.lower() in TRUE_WORDS else "0"


@dataclass(frozen=True)
class Number(Format):
    minimum: int = 0
    maximum: int | None = None

    type = Type.NUMBER
    noun: ClassVar[str] = Message("a number")
    syntax: ClassVar[str] = r"[0-9]{1,18}(\.[0-9]{1,18})?"

    @property
    def expected(self) -> str:
        if self.maximum is not None:
            return Message("{noun} from {min} to {max}", noun=self.noun, min=self.minimum, max=self.maximum)
        return Message("{noun} of at least {min}", noun=self.noun, min=self.minimum) if self.minimum else self.noun

    def has_type(self, text: str) -> bool:
        return re.fullmatch(self.syntax, text) is not None

    def normal(self, text: str) -> str:
        if not self.has_type(text) or float(text) < self.minimum:
            raise self.refusal()
        if self.maximum is not None and float(text) > self.maximum:
            raise self.refusal()
        return text


class Integer(Number):
    type = Type.INTEGER
    noun = Message("a whole number")
    syntax = r"[0-9]{1,18}"


class Choice(Format):
    """Letter case is ignored. `hints` maps a word that people often try to the choice they mean."""

    def __init__(self, choices: str, **hints: str) -> None:
        self.choices, self._hints = tuple(choices.split()), hints

    @property
    def expected(self) -> str:
        *most, last = self.choices
        return Message("{choices} or {last}", choices=", ".join(most), last=last) if most else last

    def normal(self, text: str) -> str:
        lower = text.lower()
        for choice in self.choices:
            if choice.lower() == lower:
                return choice
        raise self.refusal(suggestion(self._hints.get(text.lower(), text), self.choices))


@dataclass(frozen=True)
class Text(Format):
    """Text that matches `pattern`. `check` tests what a pattern cannot and raises ValueError with its own reason."""

    description: str = ANY_TEXT
    pattern: str = "(?s:.*)"
    check: Callable[[str], object] | None = None

    @property
    def expected(self) -> str:
        return self.description

    def normal(self, text: str) -> str:
        if not re.fullmatch(self.pattern, text, re.ASCII):
            raise self.refusal()
        if self.check is not None:
            self.check(text)
        return text


@dataclass(frozen=True)
class ListOf(Format):
    """Items between `separators`. The first separator is the canonical one."""

    item: Format
    separators: str = ";"

    @property
    def expected(self) -> str:
        separator = {";": "semicolons", ",": "commas", " ": "spaces"}[self.separators[0]]
        return f"a list separated by {separator}, each item {self.item.expected}"

    def items(self, text: str) -> list[str]:
        return list(filter(None, map(str.strip, re.split(f"[{self.separators}]+", text))))

    def normal(self, text: str) -> str:
        items = self.items(text)
        try:
            normal = {item: self.item.normal(item) for item in dict.fromkeys(items)}
            return self.separators[0].join(map(normal.__getitem__, items))
        except ValueError as error:
            raise ValueError(Message("has an item that {error}", error=error)) from None


@dataclass(frozen=True)
class Address(Format):
    """An IP address, with a prefix length if `prefix` is set, or one of `words`."""

    version: int
    prefix: bool = False
    words: tuple[str, ...] = ()

    @property
    def expected(self) -> str:
        example = {4: "192.0.2.10/24", 6: "2001:db8::10/64"}[self.version]
        address = Message("an IPv{version} address", version=self.version)
        if self.prefix:
            address = Message("{address} with a prefix length, like {example}", address=address, example=example)
        return Message("{choices} or {last}", choices=", ".join(self.words), last=address) if self.words else address

    def normal(self, text: str) -> str:
        if text.lower() in self.words:
            return text.lower()
        try:
            is_valid = ipaddress.ip_interface(text).version == self.version
        except ValueError:
            is_valid = False
        if not is_valid or ("/" in text) != self.prefix or "%" in text:
            raise self.refusal(suggestion(text, self.words))
        return text


class MacAddress(Format):
    """Also reads the notations of Windows (dashes), Cisco (dots) and Hyper-V (no separators)."""

    @property
    def expected(self) -> str:
        return Message("a unicast MAC address, like BC:24:11:00:00:01")

    def normal(self, text: str) -> str:
        digits = re.sub(r"[:.-]", "", text)
        if not re.fullmatch(r"[0-9a-f][02468ace][0-9a-f]{10}", digits, re.IGNORECASE):
            raise self.refusal()
        return ":".join(re.findall("..", digits))


def closest(word: str, known: Iterable[str]) -> str:
    """The known word that `word` is most likely a misspelling of, or an empty string."""
    by_lower_case = {each.lower(): each for each in known}
    matches = difflib.get_close_matches(word[:_COMPARED].lower(), by_lower_case, n=1, cutoff=0.7)
    return by_lower_case[matches[0]] if matches else ""


def suggestion(word: str, known: Iterable[str]) -> str:
    return Message("(did you mean {match}?)", match=match) if (match := closest(word, known)) else ""
