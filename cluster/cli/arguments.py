"""Declare commands, parse their arguments and format their help.

The syntax is Proxmox VE's: `-x`, `--x`, `--x=v`, booleans without a value, and unique prefixes. Only the types are
checked here; the daemon validates the values.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Sequence
from itertools import groupby
from typing import Any, NamedTuple

from cluster.control.blocking import BlockingClient
from cluster.errors import InvalidInput

TRUE_WORDS = ("1", "on", "yes", "true")
BOOLEAN_WORDS = (*TRUE_WORDS, "0", "off", "no", "false")
_OPTION = r"--[a-z][\w-]*(=.*)?"
INVALID = "Parameter verification failed."
USAGE_FAILED, INTERRUPTED = 255, 130

Values = dict[str, Any]
Run = Callable[[Values, BlockingClient], int | None]


class Parameter(NamedTuple):
    """An option or a positional argument. `kind` is `string`, `integer`, `boolean` or `words`.

    The last argument takes all remaining words: as a list if its kind is `words`, or as one string if it is `pasted`.
    """

    name: str
    kind: str
    text: str
    minimum: int = 0
    optional: bool = False
    choices: tuple[str, ...] = ()
    pasted: bool = False
    positional: bool = False


class Command(NamedTuple):
    """`name` has 1 to 3 words. `run` returns the exit code, or None for 0; `failed` is the code if it raises an error.

    An `open` command collects undeclared options as pairs in `values["given"]`. Its `settings` go there too, but can
    be abbreviated, and need no value if they are boolean.
    """

    name: str
    text: str
    run: Run
    positional: tuple[Parameter, ...] = ()
    options: tuple[Parameter, ...] = ()
    failed: int = 255
    open: bool = False
    exits: tuple[tuple[int, str], ...] = ()
    program: str = "pvecm"
    settings: tuple[Parameter, ...] = ()
    bare_flags: bool = False  # an undeclared option without a value is 1


class Commands(dict[str, Command]):
    """Commands by name. All of them accept the `common` options."""

    def __init__(self, program: str = "pvecm", common: tuple[Parameter, ...] = ()) -> None:
        super().__init__()
        self.program, self.common = program, common

    def add(
        self,
        name: str,
        text: str,
        *parameters: Parameter,
        failed: int = 255,
        exits: tuple[tuple[int, str], ...] = (),
        open: bool = False,
        settings: tuple[Parameter, ...] = (),
        bare_flags: bool = False,
    ) -> Callable[[Run], Run]:
        """A decorator that registers a function as a command."""
        positional = tuple(each for each in parameters if each.positional)
        options = tuple(each for each in (*parameters, *self.common) if not each.positional)
        is_open = open or bool(settings) or bare_flags

        def register(run: Run) -> Run:
            self[name] = Command(
                name, text, run, positional, options, failed, is_open, exits, self.program, settings, bare_flags
            )
            return run

        return register

    def alias(self, alias: str, name: str) -> None:
        self[alias] = self[name]._replace(name=alias, text=f"The same as {self.program} {name}.")


def argument(
    name: str,
    text: str,
    kind: str = "string",
    *,
    minimum: int = 0,
    optional: bool = False,
    choices: tuple[str, ...] = (),
    pasted: bool = False,
) -> Parameter:
    return Parameter(name, kind, text, minimum, optional, choices, pasted, positional=True)


def option(name: str, text: str, choices: tuple[str, ...] = ()) -> Parameter:
    return Parameter(name, "string", text, choices=choices)


def number(name: str, text: str, minimum: int = 0) -> Parameter:
    return Parameter(name, "integer", text, minimum)


def flag(name: str, text: str) -> Parameter:
    return Parameter(name, "boolean", text)


SOCKET = option("socket", "Control socket (default: QUIRE_SOCKET, or /var/lib/quire/control.sock)")
EVERYWHERE = (SOCKET, flag("help", "Show help for the command"))
FORMATS = ("text", "json", "json-pretty", "yaml")
FORMAT = option("output-format", "Output format: text (default), json, json-pretty or yaml", FORMATS)
DRY_RUN = flag("dry-run", "Show the planned changes without making them")


def pick(values: Values, *names: str) -> Values:
    """Those of the options that were given, as request fields: dashes become underscores."""
    return {name.replace("-", "_"): values[name] for name in names if name in values}


def flags(values: Values, *names: str) -> dict[str, bool]:
    """Like `pick`, but an option that was not given is False."""
    return {name.replace("-", "_"): bool(values.get(name)) for name in names}


def config_values(values: Values, parameters: Sequence[Parameter]) -> dict[str, str]:
    """Those of the options that were given, as a config file stores them: booleans become 0 or 1."""
    given = {each.name: values[each.name] for each in parameters if each.name in values}
    return {name: str(int(value) if isinstance(value, bool) else value) for name, value in given.items()}


# --- parsing ----------------------------------------------------------------------------------------------------------


def parse(command: Command, words: Sequence[str]) -> Values:
    """The given values by name, without defaults. Raises `InvalidInput` with an error for each invalid parameter."""
    options = {each.name: each for each in (*command.options, *EVERYWHERE)}
    settings = {each.name: each for each in command.settings}
    values: Values = {"given": []} if command.open else {}
    positional: list[str] = []
    errors: dict[str, str] = {}
    rest = list(words)
    while rest:
        word = rest.pop(0)
        if word == "--":
            positional += rest
            break
        if len(word) < 2 or not word.startswith("-"):
            positional.append(word)
            continue
        name, has_value, value = word.lstrip("-").partition("=")
        matches = _matches(settings | options, name, prefixes=bool(settings) or not command.open)
        match = matches[0] if len(matches) == 1 else None
        if match is not None and match.kind == "boolean" and not has_value:
            follows = bool(rest) and rest[0].lower() in BOOLEAN_WORDS
            has_value, value = "=", rest.pop(0) if follows else "1"
        if not matches and command.bare_flags and not has_value and (not rest or re.fullmatch(_OPTION, rest[0])):
            values["given"].append((name, "1"))
        elif not matches and command.open and (has_value or rest):
            values["given"].append((name, value if has_value else rest.pop(0)))
        elif match is None:
            candidates = [f"--{each.name}" for each in matches[:6]] + ["…"] * (len(matches) > 6)
            errors[name] = f"ambiguous option; it matches {', '.join(candidates)}" if matches else "unknown option"
        elif not has_value and not rest:
            errors[match.name] = "requires a value"
        elif match.name not in options:
            values["given"].append((match.name, value if has_value else rest.pop(0)))
        else:
            _store(values, errors, match, value if has_value else rest.pop(0))
    if "sockets" in settings and values.get("socket", "").isdecimal():  # `--socket 2` abbreviates --sockets
        values["given"].append(("sockets", values.pop("socket")))
    if not values.get("help"):
        _store_positional(values, errors, command.positional, positional)
    if errors:
        raise InvalidInput(INVALID, fields=errors)
    return values


def _matches(options: dict[str, Parameter], name: str, *, prefixes: bool) -> list[Parameter]:
    if name in options:
        return [options[name]]
    return [each for each in options.values() if prefixes and name and each.name.startswith(name)]


def _store_positional(values: Values, errors: dict[str, str], expected: Sequence[Parameter], words: list[str]) -> None:
    last = len(expected) - 1
    if expected and words[last:] and expected[last].kind == "words":
        values[expected[last].name] = words[last:]
        words, expected = words[:last], expected[:last]
    elif expected and words[last:] and expected[last].pasted:
        words = [*words[:last], " ".join(words[last:])]
    for parameter, word in zip(expected, words, strict=False):
        _store(values, errors, parameter, word)
    errors |= {each.name: "required argument is missing" for each in expected[len(words) :] if not each.optional}
    errors |= dict.fromkeys(words[len(expected) :], "unexpected argument")


def _store(values: Values, errors: dict[str, str], parameter: Parameter, word: str) -> None:
    if parameter.choices and word not in parameter.choices:
        errors[parameter.name] = f"must be one of {', '.join(parameter.choices)}"
    elif parameter.kind == "string":
        values[parameter.name] = word
    elif parameter.kind == "boolean":
        if word.lower() in BOOLEAN_WORDS:
            values[parameter.name] = word.lower() in TRUE_WORDS
        else:
            errors[parameter.name] = "must be a boolean: 1 or 0, on or off, yes or no, true or false"
    elif not (word.isascii() and word.isdigit() and len(word) <= 9):
        errors[parameter.name] = "must be a non-negative integer of at most 9 digits"
    elif int(word) < parameter.minimum:
        errors[parameter.name] = f"must be at least {parameter.minimum}"
    else:
        values[parameter.name] = int(word)


# --- help -------------------------------------------------------------------------------------------------------------


def usage(command: Command) -> str:
    words = [f"[<{each.name}>]" if each.optional else f"<{each.name}>" for each in command.positional]
    return " ".join([command.program, command.name, *words, *(["[OPTIONS]"] if command.options else [])]).strip()


def help_text(command: Command) -> str:
    rows = [(f"<{each.name}>", each.text) for each in command.positional]
    if command.settings:
        rows.append(("--<setting> <value>", "Any guest setting, such as --memory 2048"))
    for text, group in groupby((*command.options, SOCKET), key=lambda each: each.text):
        first, *others = group  # numbered options share a line: --link0..7
        value = "" if first.kind == "boolean" else f" <{first.kind}>"
        up_to = f"..{others[-1].name[-1]}" if others else ""
        rows.append((f"--{first.name}{up_to}{value}", text))
    parameters = "".join(f"  {name:<29}  {text}\n" for name, text in rows)
    return f"USAGE: {usage(command)}\n\n  {command.text}\n\n{parameters}\n  {exit_status(command)}\n"


def exit_status(command: Command) -> str:
    return f"Exit status: {'; '.join(f'{code} {meaning}' for code, meaning in exit_codes(command))}"


def exit_codes(command: Command) -> list[tuple[int, str]]:
    defaults = {0: "success", USAGE_FAILED: "usage error"} | {command.failed: "error"}
    return sorted((defaults | dict(command.exits)).items())
