"""Format the help of commands."""

from __future__ import annotations

import textwrap
from collections.abc import Iterator, Sequence
from itertools import groupby

from cluster.cli.arguments import SOCKET, Command, exit_codes, usage
from cluster.cli.option_help import describe

WIDTH = 120
_TERM_WIDTH = 29


def overview(commands: Sequence[Command]) -> str:
    rows = sorted((usage(each).removesuffix(" [OPTIONS]"), each.text) for each in commands if each.supported)
    width = max(len(synopsis) for synopsis, _ in rows)
    lines = "".join(f"  {synopsis:<{width}}  {text}\n" for synopsis, text in rows)
    return f"USAGE: {commands[0].program} <COMMAND> [ARGS] [OPTIONS]\n\n{lines}"


def help_text(command: Command) -> str:
    heading = f"USAGE: {usage(command)}\n\n{_wrapped(command.text, 2)}"
    if not command.supported:
        return heading
    rows = (_wrapped(f"{term:<{_TERM_WIDTH}}  {text}", _TERM_WIDTH + 4) for term, text in parameter_rows(command))
    return f"{heading}\n{''.join(rows)}\n  {exit_status(command)}\n"


def parameter_rows(command: Command) -> Iterator[tuple[str, str]]:
    """Numbered options share a row: `--link0..7`."""
    yield from ((f"<{each.name}>", describe(command, each)) for each in command.positional)
    options = (*command.options, SOCKET)
    for (stem, text), group in groupby(options, lambda each: (each.name.rstrip("0123456789"), describe(command, each))):
        first, *others = group
        up_to = f"..{others[-1].name.removeprefix(stem)}" if others else ""
        yield f"--{first.name}{up_to}" + ("" if first.kind == "boolean" else f" <{first.kind}>"), text


def exit_status(command: Command) -> str:
    return f"Exit status: {'; '.join(f'{code} {meaning}' for code, meaning in exit_codes(command))}"


def _wrapped(text: str, indent: int) -> str:
    return (
        textwrap.fill(text, WIDTH, initial_indent="  ", subsequent_indent=" " * indent, break_on_hyphens=False) + "\n"
    )
