"""Generate the shell completions and the man page of pvecm from its commands. `script/setup` installs both."""

from __future__ import annotations

from collections.abc import Iterable
from typing import TYPE_CHECKING

from cluster.cli.arguments import SOCKET, Command, exit_status, usage

if TYPE_CHECKING:
    import argparse

SHELLS = ("bash", "zsh", "fish")
HELP_TEXT = "List the commands, or show help for one of them."
HEADER = r""".TH PVECM 8 "" Quire "System administration"
.SH NAME
pvecm \- Quire cluster manager
.SH SYNOPSIS
.B pvecm
COMMAND [ARGUMENTS] [OPTIONS]
.SH DESCRIPTION
pvecm creates a cluster, adds and removes nodes, and shows the cluster's status. It connects to the local daemon's
control socket. Interrupting a command does not stop its task.
.PP
Options start with one or two dashes and can be abbreviated to any unique prefix. A value follows its option after a
space or an equals sign.
.SH COMMANDS"""
EXIT_STATUS = "0 on success, 255 after a usage error, and 130 if interrupted. Other codes are listed for each command."


def completion_text(shell: str, commands: Iterable[Command]) -> str:
    """shtab generates completions from an argparse parser, which is built for this purpose only."""
    import argparse

    import shtab

    root = argparse.ArgumentParser(prog="pvecm", add_help=False)
    top_level = root.add_subparsers()
    groups: dict[str, argparse._SubParsersAction[argparse.ArgumentParser]] = {}
    parsers: dict[str, argparse.ArgumentParser] = {}
    for command in sorted(commands, key=lambda each: each.name):
        head, _, tail = command.name.partition(" ")
        if head not in parsers:
            parsers[head] = top_level.add_parser(head, help="" if tail else command.text, add_help=False)
        if tail and head not in groups:
            groups[head] = parsers[head].add_subparsers()
        parser = groups[head].add_parser(tail, help=command.text, add_help=False) if tail else parsers[head]
        _add_parameters(parser, command)
    help_parser = top_level.add_parser("help", help=HELP_TEXT, add_help=False)
    help_parser.add_argument("command", nargs="?", choices=sorted(parsers))
    return str(shtab.complete(root, shell))


def _add_parameters(parser: argparse.ArgumentParser, command: Command) -> None:
    for each in command.positional:
        parser.add_argument(each.name, nargs="?", choices=each.choices or None, help=each.text)
    for each in (*command.options, SOCKET):
        if each.kind == "boolean":
            parser.add_argument(f"--{each.name}", action="store_true", help=each.text)
        else:
            parser.add_argument(f"--{each.name}", choices=each.choices or None, help=each.text)


def page(commands: Iterable[Command]) -> str:
    lines = [HEADER]
    for command in commands:
        lines += [f".SS {_escape(usage(command))}", _escape(command.text)]
        lines += [_entry(f"<{each.name}>", each.text) for each in command.positional]
        for each in command.options:
            lines.append(_entry(f"--{each.name}" + ("" if each.kind == "boolean" else f" <{each.kind}>"), each.text))
        lines += [".PP", _escape(exit_status(command))]
    lines += [f".SS {_escape('pvecm help [<command>] [--verbose]')}", HELP_TEXT]
    lines += [".SH ENVIRONMENT", _entry("QUIRE_SOCKET", "Control socket of the daemon, unless --socket is given")]
    return "\n".join([*lines, ".SH EXIT STATUS", EXIT_STATUS, ""])


def _entry(term: str, text: str) -> str:
    return f".TP\n.B {_escape(term)}\n{_escape(text)}"


def _escape(text: str) -> str:
    """Escape a line for roff, so that it does not start a macro and its dashes can be copied."""
    escaped = text.replace("\\", "\\e").replace("-", "\\-")
    return "\\&" + escaped if escaped.startswith((".", "'")) else escaped
