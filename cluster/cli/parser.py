"""Parse a command line by Proxmox VE's rules.

Options are written `-x`, `--x` or `--x=v` in any letter case, and booleans need no value. Any unique prefix stands for
a command or an option.
"""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence

from cluster.cli.abbreviations import preferred
from cluster.cli.arguments import BOOLEAN_WORDS, EVERYWHERE, INVALID, SOCKET, TRUE_WORDS, Command, Parameter, Values
from cluster.errors import InvalidInput

_OPTION = r"--[a-z][\w-]*(=.*)?"
_CANDIDATES_MAX = 6
_DIGITS_MAX = 9


def find_command(commands: Mapping[str, Command], words: Sequence[str]) -> tuple[str, list[str]]:
    """The name of the command or group that the words start with, or "", and the remaining words."""
    program, found = next(iter(commands.values())).program, list[str]()
    for word in words:
        start = "".join(f"{each} " for each in found)
        below = [(name.split()[len(found)], each) for name, each in commands.items() if name.startswith(start)]
        if not any(word == name for name, _ in below):
            matches = {name for name, each in below if word and name.startswith(word) and not each.alias_of}
            chosen = preferred(f"{program} {start}".strip(), word, sorted(matches))
            if len(chosen) != 1 or start.strip() in commands:  # after a complete command, the word is its argument
                break
            word = chosen[0]
        found.append(word)
    return " ".join(found), list(words[len(found) :])


def parse(command: Command, words: Sequence[str]) -> Values:
    """The given values by name, without defaults. Raises `InvalidInput` with an error for each invalid parameter."""
    line = _Line(command, words, ())
    if command.options_for and line.positional and (line.has_inexact_option or line.errors):
        line = _Line(command, words, command.options_for(line.positional[0]))
    if not line.values.get("help"):
        line.store_positional()
    if line.errors:
        raise InvalidInput(INVALID, fields=line.errors)
    return line.values


class _Line:
    """Reads the options of one command line, and collects its other words."""

    def __init__(self, command: Command, words: Sequence[str], further: Sequence[Parameter]) -> None:
        self._command, self._rest = command, list(words)
        self._own = {each.name: each for each in (*command.options, *EVERYWHERE)}
        self._options = {each.name: each for each in further} | self._own
        self.values: Values = {"given": []} if command.open else {}
        self.positional: list[str] = []
        self.errors: dict[str, str] = {}
        self.has_inexact_option = False
        while self._rest and (word := self._rest.pop(0)) != "--":
            if len(word) > 1 and word.startswith("-"):
                self._read_option(word)
            else:
                self.positional.append(word)
        self.positional += self._rest

    def store_positional(self) -> None:
        expected, words = self._command.positional, self.positional
        last = len(expected) - 1
        if expected and words[last:] and expected[last].kind == "words":
            self.values[expected[last].name] = words[last:]
            words, expected = words[:last], expected[:last]
        elif expected and words[last:] and expected[last].pasted:
            words = [*words[:last], " ".join(words[last:])]
        for parameter, word in zip(expected, words, strict=False):
            self._store(parameter, word)
        missing = (each.name for each in expected[len(words) :] if not each.optional)
        self.errors |= dict.fromkeys(missing, "required argument is missing")
        self.errors |= dict.fromkeys(words[len(expected) :], "unexpected argument")

    def _read_option(self, word: str) -> None:
        name, has_value, text = word.lstrip("-").partition("=")
        matches = self._matches(name)
        if len(matches) > 1:
            candidates = [f"--{each}" for each in matches[:_CANDIDATES_MAX]] + ["…"] * (len(matches) > _CANDIDATES_MAX)
            self.errors[name] = f"ambiguous option; it matches {', '.join(candidates)}"
            return
        if not matches and not self._command.open:
            self.errors[name] = "unknown option"
            return
        parameter = self._options[matches[0]] if matches else Parameter(name, "string", "", derived=True)
        value = text if has_value else self._next_value(parameter)
        if value is None and parameter.kind != "password":
            self.errors[parameter.name] = "requires a value" if matches else "unknown option"
        elif parameter is SOCKET and ("sockets" in self._own or self._command.open) and str(value).isdecimal():
            sockets = self._own.get("sockets") or Parameter("sockets", "string", "", derived=True)
            self._store(sockets, value)  # in Proxmox VE, --socket abbreviates --sockets
        else:
            self._store(parameter, value)

    def _matches(self, name: str) -> list[str]:
        if name in self._options:
            return [name]
        self.has_inexact_option = True
        name = name.lower()
        matches = [each for each in self._options if name and each.lower().startswith(name)]
        if exact := [each for each in matches if len(each) == len(name)]:
            return exact
        command = self._command
        return preferred(f"{command.program} {command.alias_of or command.name}".strip(), name, matches)

    def _next_value(self, parameter: Parameter) -> str | None:
        rest = self._rest
        if parameter.kind == "boolean":
            return rest.pop(0) if rest and rest[0].lower() in BOOLEAN_WORDS else "1"
        if self._command.bare_flags and parameter.derived and (not rest or re.fullmatch(_OPTION, rest[0])):
            return None if parameter.kind == "password" else "1"
        if not rest:
            return None
        is_option = rest[0].startswith("-") and rest[0].lstrip("-").partition("=")[0] in self._options
        return None if parameter.kind == "password" and is_option else rest.pop(0)

    def _store(self, parameter: Parameter, word: str | None) -> None:
        try:
            value = True if word is None else _converted(parameter, word)
        except ValueError as error:
            self.errors[parameter.name] = str(error)
            return
        if not parameter.positional and parameter.name not in self._own:
            self.values["given"].append((parameter.name, value))
        elif parameter.kind == "list":
            self.values.setdefault(parameter.name, []).append(value)
        else:
            self.values[parameter.name] = value


def _converted(parameter: Parameter, word: str) -> str | int:
    """Raises ValueError with the reason."""
    if parameter.kind in ("boolean", "integer") or parameter.choices:
        word = word.strip()  # scripts read values from files with CRLF line ends
    if parameter.kind == "boolean":
        if word.lower() not in BOOLEAN_WORDS:
            raise ValueError("must be a boolean: 1 or 0, on or off, yes or no, true or false")
        return word.lower() in TRUE_WORDS
    is_number = parameter.kind == "integer" and word.isascii() and word.isdigit() and len(word) <= _DIGITS_MAX
    if parameter.derived:
        return int(word) if is_number else word.lower() if word.lower() in parameter.choices else word
    if parameter.choices and word not in parameter.choices:
        raise ValueError(f"must be one of {', '.join(parameter.choices)}")
    if parameter.kind != "integer":
        return word
    if not is_number:
        raise ValueError(f"must be a non-negative integer of at most {_DIGITS_MAX} digits")
    if int(word) < parameter.minimum:
        raise ValueError(f"must be at least {parameter.minimum}")
    return int(word)
