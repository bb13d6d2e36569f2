"""Generate a program's manual page, in roff format."""

from __future__ import annotations

from collections.abc import Iterable

from cluster.cli.arguments import Command, usage
from cluster.cli.help import exit_status, parameter_rows

HEADER = r""".TH {title} 8 "" Quire "System administration"
.ad l
.SH NAME
{program} \- {purpose}
.SH SYNOPSIS
.B {program}
[COMMAND] [ARGUMENTS] [OPTIONS]
.SH DESCRIPTION
{description}
.SH COMMANDS"""
DESCRIPTION = """The program connects to the local daemon's control socket.
Interrupting a command does not stop its task.
.PP
Commands and options can be abbreviated to any unique prefix. Options start with one or two dashes, and their letter
case is ignored. A value follows its option after a space or an equals sign."""
EXIT_STATUS = "0 on success. The codes for errors are listed for each command, and 130 means that it was interrupted."


def page(program: str, purpose: str, commands: Iterable[Command], description: str = DESCRIPTION) -> str:
    lines = [HEADER.format(title=program.upper(), program=_escape(program), purpose=purpose, description=description)]
    for command in commands:
        lines += [f".SS {_escape(usage(command))}", _escape(command.text)]
        if command.supported and not command.alias_of:
            lines += [*(_entry(*row) for row in parameter_rows(command)), ".PP", _escape(exit_status(command))]
    lines += [".SH ENVIRONMENT", _entry("QUIRE_SOCKET", "Control socket of the daemon, unless --socket is given")]
    return "\n".join([*lines, ".SH EXIT STATUS", EXIT_STATUS, ""])


def _entry(term: str, text: str) -> str:
    return f".TP\n.B {_escape(term)}\n{_escape(text)}"


def _escape(text: str) -> str:
    """Escape a line for roff, so that it does not start a macro and its dashes can be copied."""
    escaped = text.replace("\\", "\\e").replace("-", "\\-")
    return "\\&" + escaped if escaped.startswith((".", "'")) else escaped
