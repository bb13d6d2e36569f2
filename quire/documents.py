"""Write the manual page and the completions of every program: `python -m quire.documents SHARE ZSH_DIRECTORY`."""

from __future__ import annotations

import sys
from collections.abc import Collection
from pathlib import Path

from cluster.cli import rescue
from cluster.cli.arguments import Command
from cluster.cli.completions import completion_text
from cluster.cli.manual_page import page
from cluster.cli.programs import PROGRAMS, commands_of
from quire.__main__ import HINT, SUMMARIES


def write_all(share: Path, zsh_directory: str) -> None:
    def write(program: str, manual: str, commands: Collection[Command]) -> None:
        for name, text in {
            f"man/man8/{program}.8": manual,
            f"bash-completion/completions/{program}": completion_text("bash", program, commands),
            f"zsh/{zsh_directory}/_{program}": completion_text("zsh", program, commands),
            f"fish/vendor_completions.d/{program}.fish": completion_text("fish", program, commands),
        }.items():
            (share / name).parent.mkdir(parents=True, exist_ok=True)
            (share / name).write_text(text, encoding="utf-8")

    for program, purpose in PROGRAMS.items():
        commands = commands_of(program).values()
        write(program, page(program, purpose, commands), commands)
    # Except for rescue, the commands of quire have parsers of their own, so they are only named, as aliases are.
    named = {
        name: Command(name, text, lambda *_: None, program="quire", alias_of=name) for name, text in SUMMARIES.items()
    }
    commands = (named | rescue.COMMANDS).values()
    write("quire", page("quire", "run a node or a demo cluster", commands, HINT), commands)


if __name__ == "__main__":
    write_all(Path(sys.argv[1]), sys.argv[2])
