"""Run a program's command, and turn its result into an exit code. It starts without Django or an event loop.

Output and exit codes follow Proxmox VE's tools, except that every failure exits with a non-zero status.
"""

from __future__ import annotations

import os
import sys
from collections.abc import Mapping, Sequence
from functools import partial

from cluster.cli.arguments import INTERRUPTED, USAGE_FAILED, Command, Commands, Parameter, Values, argument, flag, usage
from cluster.cli.ineffective import ineffective_options
from cluster.cli.parser import find_command, parse
from cluster.cli.terminal import print_error
from cluster.control.blocking import BlockingClient
from cluster.errors import InvalidInput, QuireError

DEFAULT_SOCKET = "/var/lib/quire/control.sock"


def dispatch(commands: Mapping[str, Command], arguments: Sequence[str] | None = None) -> int:
    words = list(sys.argv[1:] if arguments is None else arguments)
    for stream in (sys.stdout, sys.stderr):
        if hasattr(stream, "reconfigure"):
            stream.reconfigure(errors="backslashreplace")
    try:
        code = _dispatch(words, commands)
        sys.stdout.flush()
        return code
    except BrokenPipeError:
        return USAGE_FAILED
    except KeyboardInterrupt:
        return INTERRUPTED


def run_single(commands: Mapping[str, Command]) -> int:
    """The `main` of a program without subcommands."""
    (name,) = commands
    return dispatch(commands, [name, *(["--help"] if sys.argv[1:2] in (["help"], ["-h"]) else sys.argv[1:])])


def with_help(commands: Mapping[str, Command]) -> Commands:
    complete = Commands(next(iter(commands.values())).program)
    complete.update(commands)
    complete.add(
        "help",
        "List the commands, or show help for one of them.",
        argument("command", "Name of a command", "words", optional=True),
        Parameter("extra-args", "list", "The same as <command>"),
        flag("verbose", "Show the options of all commands"),
    )(partial(_help, complete))
    return complete


def _dispatch(words: list[str], own: Mapping[str, Command]) -> int:
    socket, words = _leading_socket(words)
    commands = with_help(own)
    name, words = find_command(commands, ["help"] if words in (["--help"], ["-h"]) else words)
    if (command := commands.get(name)) is None:
        return _unknown(commands, name, words)
    if not command.supported:
        print_error(command.text)
        return command.failed
    try:
        values = parse(command, words)
        if values.get("help"):
            from cluster.cli.help import help_text  # too slow for every start

            print(help_text(command), end="")
            return 0
        for option in filter(values.get, ineffective_options(command)):
            print_error(f"WARN: --{option} has no effect.")
        path = values.get("socket") or socket or os.environ.get("QUIRE_SOCKET") or DEFAULT_SOCKET
        return command.run(values, BlockingClient(path)) or 0
    except InvalidInput as error:
        return _invalid(command, error)
    except QuireError as error:
        sys.stdout.flush()
        print_error(error.message)
        return command.failed


def _leading_socket(words: list[str]) -> tuple[str, list[str]]:
    """`--socket PATH` can also precede the command."""
    if words and words[0] in ("--socket", "-socket") and len(words) > 1:
        return words[1], words[2:]
    if words and words[0].startswith(("--socket=", "-socket=")):
        return words[0].partition("=")[2], words[1:]
    return "", words


def _invalid(command: Command, error: InvalidInput) -> int:
    """Report the parameters that the parser or the daemon rejected."""
    names = {each.name for each in (*command.positional, *command.options)}
    print_error(f"400 {error.message}")
    for field, reason in error.fields.items():
        name = field.replace("_", "-")
        print_error(f"{name if name in names else field}: {reason}")
    print_error(usage(command))
    return USAGE_FAILED


def _unknown(commands: Commands, group: str, words: list[str]) -> int:
    print_error(f"Unknown command '{words[0]}'." if words else "No command specified.")
    print_error(f"USAGE: {commands.program} <COMMAND> [ARGS] [OPTIONS]")
    for each in _below(commands, group):
        if each.supported:
            print_error(f"       {usage(each)}")
    return USAGE_FAILED


def _below(commands: Commands, group: str) -> list[Command]:
    return [each for each in commands.values() if not group or f"{each.name} ".startswith(f"{group} ")]


def _help(commands: Commands, values: Values, _daemon: BlockingClient) -> int:
    from cluster.cli.help import help_text, overview

    name, rest = find_command(commands, " ".join(values.get("command", []) + values.get("extra-args", [])).split())
    if rest:
        return _unknown(commands, name, rest)
    chosen = _below(commands, name)
    print("\n".join(map(help_text, chosen)) if name or values.get("verbose") else overview(chosen), end="")
    return 0
