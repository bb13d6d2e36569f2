"""The description of one config key or option, and how a value is checked against it. Pure."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from enum import Enum

from cluster.guests.properties import distinct_options, split_option
from cluster.guests.schema.formats import Choice, Format, ListOf, Text, closest
from cluster.message import Message, joined

PROBLEMS_MAX = 5  # of one value
_QUOTED = 40  # characters of an unknown name that a message repeats


class Support(Enum):
    APPLIED = "applied"
    UNSUPPORTED = "unsupported"  # stored, and reported unless it has its default value
    INFORMATIONAL = "informational"  # records a fact and requests nothing
    INTERNAL = "internal"  # written by Quire; not a parameter of the API


@dataclass(frozen=True, slots=True)
class Problem:
    """`reason` continues a sentence that starts with the key."""

    reason: str
    guarded: bool = False


@dataclass(frozen=True, slots=True)
class Setting:
    """A config key, or an option within the value of one."""

    format: Format
    description: str
    default: str = ""
    support: Support = Support.APPLIED
    unsupported_values: tuple[str, ...] = ()  # beginnings of valid values that Quire does not apply
    count: int = 0  # of a numbered key: 4 for ide0 to ide3
    required: bool = False
    guarded: bool = False  # an invalid value could reach outside the guest, so even a stored one is refused

    @property
    def options(self) -> Mapping[str, Setting]:
        return self.format.options if isinstance(self.format, Options) else {}

    def read(self, text: str) -> tuple[str, list[Problem]]:
        """The canonical value if there are no problems, otherwise the text as it is."""
        if isinstance(self.format, Options):
            value, problems = self.format.read(text)
            return text if problems else value, problems
        try:
            return self.format.normal(text), []
        except ValueError as error:
            return text, [Problem(str(error), self.guarded)]

    def guarded_problems(self, text: str) -> list[Problem]:
        if isinstance(self.format, Options):
            problems = self.format.problems_in(text, limit=0) + self.format.missing_from(text)
        else:
            problems = self.read(text)[1]
        return [problem for problem in problems if problem.guarded]

    def split_comment(self, text: str) -> tuple[str, str]:
        """A value from a config file and its trailing comment. A `#` that is valid in the value is not a comment."""
        options = self.format if isinstance(self.format, Options) else None
        for part in distinct_options(text) if options and "#" in text else [text]:
            mark = "#" in part and (re.search(r"\s#(\s|$)", part) or re.search(r"(^|\s)#", part))
            if mark and (options.has_misplaced(part) or options.problems_in(part) if options else self.read(part)[1]):
                start = f",{text},".index(f",{part},") + mark.start()
                return text[:start].rstrip(), text[start:].lstrip()
        return text, ""

    def unsupported(self, value: str) -> Iterator[str]:
        """What Quire does not apply of a canonical value: "" for all of it, or a phrase such as "option trunks"."""
        if self.support is Support.UNSUPPORTED:
            if value not in ("", self.default):
                yield ""
        elif isinstance(self.format, Options):
            unseen = {
                name: each
                for name, each in self.options.items()
                if each.support is Support.UNSUPPORTED or each.unsupported_values
            }
            for name, text in self.format.parts(value):
                if (option := unseen.pop(name, None)) is not None:
                    for phrase in option.unsupported(option.read(text)[0]):
                        yield (
                            Message("{phrase} of option {name}", phrase=phrase, name=name)
                            if phrase
                            else Message("option {name}", name=name)
                        )
        elif self.unsupported_values:
            items = self.format.items(value) if isinstance(self.format, ListOf) else [value]
            yield from (
                Message("value {item}", item=item)
                for item in dict.fromkeys(items)
                if item.startswith(self.unsupported_values)
            )


@dataclass(frozen=True)
class Options(Format):
    """A property list, such as `local:32,discard=on`.

    The name of the `default` option may be omitted. With `named_by_choice`, a choice of the default option serves as
    the name of that other option: `virtio=MAC` stands for `model=virtio,macaddr=MAC`. `hints` maps a name that people
    often try to the option they mean.
    """

    options: Mapping[str, Setting]
    default: str = ""
    named_by_choice: str = ""
    hints: Mapping[str, str] = field(default_factory=dict)

    @property
    def expected(self) -> str:
        return "a list of options separated by commas"

    def normal(self, text: str) -> str:
        value, problems = self.read(text)
        if problems:
            raise ValueError(joined((problem.reason for problem in problems), "; "))
        return value

    def parts(self, text: str) -> Iterator[tuple[str, str]]:
        """The name and the value of each option. A value that lacks a name has an empty one."""
        for part in distinct_options(text):
            name, value = split_option(part, self.default)
            if self._is_choice(name):
                yield self.default, name
                name = self.named_by_choice
            if value:
                yield name, value

    def problems_in(self, text: str, limit: int = PROBLEMS_MAX) -> list[Problem]:
        """Of the options that are present: the first `limit` problems, and every guarded one."""
        seen: dict[str, str] = {}
        problems: list[Problem] = []
        for name, value in self.parts(text):
            if name in self.options and name not in seen:
                seen[name] = value
                if len(problems) < limit or self.options[name].guarded:
                    found = self.options[name].read(value)[1]
                    problems += [Problem(joined([name, each.reason]), each.guarded) for each in found]
            elif seen.get(name) != value and len(problems) < limit:
                problems.append(Problem(self._misplaced(name, value)))
        return problems

    def missing_from(self, text: str) -> list[Problem]:
        return [
            Problem(Message("needs the option {name}", name=name), option.guarded)
            for name, option in self.options.items()
            if option.required and all(name != present for present, _ in self.parts(text))
        ]

    def has_misplaced(self, text: str) -> bool:
        """Whether an option is unknown or has two values. Much faster than `problems_in`, which looks for hints."""
        seen: dict[str, str] = {}
        return any(name not in self.options or seen.setdefault(name, each) != each for name, each in self.parts(text))

    def read(self, text: str) -> tuple[str, list[Problem]]:
        """The canonical value keeps the order and the notation of the options, because API clients compare them."""
        if problems := self.problems_in(text) + self.missing_from(text):
            return text, problems
        normal = {part: self._normal_part(part) for part in distinct_options(text)}
        return ",".join(filter(None, map(normal.get, text.split(",")))), []

    def _normal_part(self, part: str) -> str:
        name, value = split_option(part, self.default)
        if self._is_choice(name):
            return f"{name}={self.options[self.named_by_choice].format.normal(value)}" if value else name
        if not value:
            return f"{name}=" if name in self.options and "=" in part else ""
        prefix = "" if value == part.strip() else f"{name}="
        return prefix + self.options[name].format.normal(value)

    def _is_choice(self, name: str) -> bool:
        choice = self.options[self.default].format if self.named_by_choice else None
        return isinstance(choice, Choice) and name in choice.choices

    def _misplaced(self, name: str, value: str) -> str:
        if name in self.options:
            return joined([Message("has more than one value for {name}", name=name), self._meant(value)])
        if not name:
            return joined([Message("has a value without an option name"), self._meant(value)])
        choice = self.options[self.default].format if self.named_by_choice else None
        names = [*self.options, *(choice.choices if isinstance(choice, Choice) else ())]
        match = self.hints.get(name) or closest(name, names)
        known = Message("(the options are {options})", options=", ".join(self.options))
        hint = Message("(did you mean {match}?)", match=match) if match else known
        return joined([Message("has no option {name}", name=name[:_QUOTED]), hint])

    def _meant(self, value: str) -> str:
        """A hint for a value that was given without a name."""
        if value.lower() in self.options:
            return Message("(write {option}=VALUE)", option=value.lower())
        for name, option in self.options.items():
            is_specific = not isinstance(option.format, Text) and len(value) <= _QUOTED
            if name != self.default and is_specific and not option.read(value)[1]:
                return Message("(did you mean {match}?)", match=f"{name}={value}")
        return ""
