"""`pvecm`, and the command dispatch that all programs share. It starts without Django or an event loop.

Arguments, output and exit codes follow Proxmox VE's tools, except that every failure exits with a non-zero status.
"""

from __future__ import annotations

import os
import sys
from collections.abc import Mapping, Sequence

from cluster.cli import (
    alerts,
    api,
    events,
    exchange,
    health,
    history,
    join_tokens,
    keys,
    links,
    membership,
    quorum,
    removal,
    shells,
    store,
    tunnel,
    what_if,
    witness,
)
from cluster.cli.arguments import (
    INTERRUPTED,
    USAGE_FAILED,
    Command,
    Commands,
    Values,
    argument,
    help_text,
    parse,
    usage,
)
from cluster.cli.terminal import print_error
from cluster.control.blocking import BlockingClient
from cluster.errors import InvalidInput, QuireError

SOCKET = "/var/lib/quire/control.sock"

COMMANDS = Commands()
_CLUSTER_MODULES = (membership, join_tokens, removal, quorum, witness, links, health, what_if, events, alerts)
for _module in (*_CLUSTER_MODULES, store, history, exchange, api, keys, tunnel):
    COMMANDS.update(_module.COMMANDS)


@COMMANDS.add(
    "completion", "Print a shell completion script.", argument("shell", "bash, zsh or fish", choices=shells.SHELLS)
)
def completion(values: Values, _daemon: BlockingClient) -> None:
    print(shells.completion_text(values["shell"], COMMANDS.values()))


@COMMANDS.add("manual", "Print the pvecm man page in roff format.")
def manual(_values: Values, _daemon: BlockingClient) -> None:
    print(shells.page(COMMANDS.values()), end="")


def main(arguments: Sequence[str] | None = None, commands: Mapping[str, Command] = COMMANDS) -> int:
    """Run one of `commands`, and return its exit code."""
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


def run_single(command: Command) -> int:
    """The `main` of a program without subcommands."""
    words = ["--help"] if sys.argv[1:] in (["help"], ["-h"]) else sys.argv[1:]
    return main([command.name, *words], {command.name: command})


def _dispatch(words: list[str], commands: Mapping[str, Command]) -> int:
    socket, words = _leading_socket(words)
    if words[:1] == ["help"] or words in (["--help"], ["-h"]):
        return _help(words[1:], commands)
    command = next(filter(None, (commands.get(" ".join(words[:count])) for count in (3, 2, 1))), None)
    if command is None:
        return _unknown(words, commands)
    try:
        values = parse(command, words[len(command.name.split()) :])
        if values.get("help"):
            print(help_text(command), end="")
            return 0
        path = values.get("socket") or socket or os.environ.get("QUIRE_SOCKET") or SOCKET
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


def _unknown(words: list[str], commands: Mapping[str, Command]) -> int:
    subcommands = [each for each in commands.values() if words and each.name.startswith(f"{words[0]} ")]
    if not subcommands:
        print_error(f"Unknown command '{words[0]}'." if words else "No command specified.")
    print_error(f"USAGE: {_program(commands)} <COMMAND> [ARGS] [OPTIONS]")
    for each in subcommands or commands.values():
        print_error(f"       {usage(each)}")
    return USAGE_FAILED


def _program(commands: Mapping[str, Command]) -> str:
    return next(iter(commands.values())).program


def _help(words: list[str], commands: Mapping[str, Command]) -> int:
    verbose = [word for word in words if word in ("-verbose", "--verbose", "-v")]
    name = " ".join(word for word in words if word not in verbose)
    chosen = [each for each in commands.values() if not name or each.name == name or each.name.startswith(f"{name} ")]
    if not chosen:
        return _unknown(name.split(), commands)
    if name or verbose:
        print("\n".join(map(help_text, chosen)), end="")
        return 0
    rows = sorted((usage(each).removesuffix(" [OPTIONS]"), each.text) for each in chosen)
    rows.append((f"{_program(commands)} help [<command>] [--verbose]", shells.HELP_TEXT))
    width = max(len(synopsis) for synopsis, _ in rows)
    print(f"USAGE: {_program(commands)} <COMMAND> [ARGS] [OPTIONS]\n")
    for synopsis, text in rows:
        print(f"  {synopsis:<{width}}  {text}")
    return 0


if __name__ == "__main__":
    sys.exit(main())
