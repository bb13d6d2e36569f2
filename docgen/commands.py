"""Every command and option, as each program's own help prints them."""

from __future__ import annotations

from collections.abc import Iterator

from cluster.cli import rescue
from cluster.cli.help import help_text
from cluster.cli.programs import PROGRAMS, commands_of


def lines() -> Iterator[str]:
    programs = {program: commands_of(program) for program in PROGRAMS} | {"quire": rescue.COMMANDS}
    for program, commands in programs.items():
        yield f"\n## {program}"
        for name, command in sorted(commands.items()):
            if name != program:
                yield f"\n### {program} {name}"
            yield f"\n```text\n{help_text(command).removeprefix('USAGE: ').rstrip()}\n```"
