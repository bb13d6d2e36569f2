"""Runs the hook script of a backup job, with Proxmox VE's arguments and variables."""

from __future__ import annotations

import os
from dataclasses import dataclass, field

from cluster.errors import QuireError, TaskFailed
from cluster.message import Message
from cluster.node.guests.tasks import Task
from cluster.process.base import TimedOut
from cluster.process.pool import ProcessPool

PHASE_S = 6 * 3600.0
LINES_MAX = 5_000  # of one phase


@dataclass
class HookScript:
    """For the job's phases, or with `words` for those of one guest. Without a `path`, nothing runs."""

    path: str
    pool: ProcessPool
    task: Task
    variables: dict[str, str]
    words: list[str] = field(default_factory=list)  # the mode and the guest's ID
    _due: str = field(default="", init=False)

    async def run(self, phase: str) -> None:
        """Raises a QuireError if the script fails."""
        if not self.path:
            return
        environment = {**self.variables, "PATH": os.environ.get("PATH", os.defpath)}  # empty ones too, for `set -u`
        try:
            ran = await self.pool.run(self.path, phase, *self.words, timeout_s=PHASE_S, environment=environment)
        except TimedOut:
            raise TaskFailed(
                Message("The hook script {path} timed out in phase {phase}.", path=self.path, phase=phase)
            ) from None
        for line in [*ran.text.splitlines(), *ran.stderr.splitlines()][-LINES_MAX:]:
            self.task.log(line)
        if ran.status:
            raise TaskFailed(Message("The hook script {path} failed in phase {phase}.", path=self.path, phase=phase))

    async def notify(self, phase: str) -> bool:
        """A failure is only a warning. Returns whether the script succeeded."""
        try:
            await self.run(phase)
        except QuireError as error:
            self.task.warn(error.message)
            return False
        return True

    async def before_stop(self) -> None:
        await self.run("pre-stop")
        self._due = "pre-restart"

    async def restart_phase(self, phase: str, *, is_required: bool = False) -> None:
        """Runs `pre-restart` or `post-restart` if it is due: once, and only after the phase before it succeeded."""
        if self._due != phase:
            return
        self._due = ""
        if is_required:
            await self.run(phase)
        elif not await self.notify(phase):
            return
        self._due = "post-restart" if phase == "pre-restart" else ""
