"""Generate shell completions. shtab needs an argparse parser, which is built for this purpose only."""

from __future__ import annotations

import argparse
from collections.abc import Iterable, Mapping

import shtab

from cluster.cli.arguments import SOCKET, Command
from cluster.cli.option_help import describe


def completion_text(shell: str, program: str, commands: Iterable[Command]) -> str:
    root = argparse.ArgumentParser(prog=program, add_help=False)
    _add_commands(root, {tuple(each.name.split() if each.program else ()): each for each in commands if each.supported})
    return str(shtab.complete(root, shell))


def _add_commands(parser: argparse.ArgumentParser, commands: Mapping[tuple[str, ...], Command]) -> None:
    """The keys of `commands` are their remaining words."""
    if () in commands:
        _add_parameters(parser, commands[()])
    if not (heads := sorted({words[0] for words in commands if words})):
        return
    subparsers = parser.add_subparsers()
    for head in heads:
        below = {words[1:]: each for words, each in commands.items() if words[:1] == (head,)}
        child = subparsers.add_parser(head, help=below[()].text if () in below else "", add_help=False)
        if head == "help":
            child.add_argument("topic", nargs="?", choices=heads)
        _add_commands(child, below)


def _add_parameters(parser: argparse.ArgumentParser, command: Command) -> None:
    for each in (*command.positional, *command.options, SOCKET):
        text = describe(command, each).replace("%", "%%")
        if each.positional:
            parser.add_argument(each.name, nargs="?", choices=each.choices or None, help=text)
        elif each.kind == "boolean":
            parser.add_argument(f"--{each.name}", action="store_true", help=text)
        else:
            parser.add_argument(f"--{each.name}", choices=each.choices or None, help=text)
