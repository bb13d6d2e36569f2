"""Simulated storage tools, and storages to use them on."""

import re
from dataclasses import replace

import pytest

from cluster.process import blocking
from cluster.process.base import Result
from cluster.storage.definition import storages


def defined(kind, settings="", runtime=""):
    """A storage named `nas`. `settings` are lines of `storage.cfg`, separated by `|`."""
    text = f"{kind}: nas\n" + "".join(f"\t{line}\n" for line in settings.split("|") if line)
    return replace(storages(text.encode())[1], runtime=str(runtime))


class Programs:
    """`answers` has the output, or a function of the command, for each pattern. Other commands are only recorded."""

    def __init__(self):
        self.answers, self._commands = {}, []

    def run(self, *command, **_options):
        line = " ".join(command)
        answer = next((answer for pattern, answer in self.answers.items() if re.search(pattern, line)), None)
        if answer is None:
            self._commands.append(line)
        answer = answer(*command) if callable(answer) else answer or ""
        return answer if isinstance(answer, Result) else Result(0, answer.encode(), "")

    def taken(self):
        """The commands that were recorded since the last call."""
        commands, self._commands = self._commands, []
        return commands


@pytest.fixture
def programs(monkeypatch):
    monkeypatch.setattr(blocking, "run", (simulated := Programs()).run)
    return simulated
