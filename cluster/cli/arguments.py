"""Declare commands and their parameters."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Any, NamedTuple

from cluster.control.blocking import BlockingClient

TRUE_WORDS = ("1", "on", "yes", "true")
BOOLEAN_WORDS = (*TRUE_WORDS, "0", "off", "no", "false")
PASSWORDS = ("password", "cipassword")
INVALID = "Parameter verification failed."
USAGE_FAILED, INTERRUPTED = 255, 130

Values = dict[str, Any]
Run = Callable[[Values, BlockingClient], int | None]


class Parameter(NamedTuple):
    """An option or a positional argument. `kind` is string, integer, boolean, password, list or words.

    The last argument takes all remaining words: as a list if its kind is `words`, or as one string if it is `pasted`.
    A `list` option can be repeated, and a `password` without a value is True. A `derived` parameter comes from the
    API, which validates its value.
    """

    name: str
    kind: str
    text: str
    minimum: int = 0
    optional: bool = False
    choices: tuple[str, ...] = ()
    pasted: bool = False
    positional: bool = False
    derived: bool = False


class Command(NamedTuple):
    """`name` can have spaces. `run` returns the exit code, or None for 0; `failed` is the code if it raises an error.

    An `open` command collects undeclared options as pairs in `values["given"]`. `options_for` returns the
    further options that the first argument selects; they go there too.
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
    options_for: Callable[[str], Sequence[Parameter]] | None = None
    bare_flags: bool = False  # any API parameter without a value is 1
    alias_of: str = ""
    supported: bool = True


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
        options_for: Callable[[str], Sequence[Parameter]] | None = None,
        bare_flags: bool = False,
    ) -> Callable[[Run], Run]:
        """A decorator that registers a function as a command."""
        positional = tuple(each for each in parameters if each.positional)
        options = tuple(each for each in (*parameters, *self.common) if not each.positional)
        is_open = open or bare_flags

        def register(run: Run) -> Run:
            self[name] = Command(
                name, text, run, positional, options, failed, is_open, exits, self.program, options_for, bare_flags
            )
            return run

        return register

    def alias(self, alias: str, name: str) -> None:
        self[alias] = self[name]._replace(name=alias, text=f"The same as {self.program} {name}.", alias_of=name)

    def unsupported(self, reason: str, *names: str) -> None:
        """Commands of Proxmox VE that fail with this reason, whatever their arguments."""
        for name in names:
            text = f"{self.program} {name} is not supported. {reason}"
            self[name] = Command(name, text, lambda *_: USAGE_FAILED, program=self.program, supported=False)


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


def usage(command: Command) -> str:
    words = [f"[<{each.name}>]" if each.optional else f"<{each.name}>" for each in command.positional]
    return " ".join([command.program, command.name, *words, *(["[OPTIONS]"] if command.options else [])]).strip()


def exit_codes(command: Command) -> list[tuple[int, str]]:
    defaults = {0: "success", USAGE_FAILED: "usage error"} | {command.failed: "error"}
    return sorted((defaults | dict(command.exits)).items())
