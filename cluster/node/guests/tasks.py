"""Tracks which task works on which guest, to determine whether a lock in a config still has an owner."""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Awaitable, Callable, Iterator
from dataclasses import dataclass, field
from typing import Any, Protocol

from cluster.node.tasks import details
from cluster.node.tasks.task_runner import TaskRunner

CLONES = ("qmclone", "vzclone")


class Task(Protocol):
    @property
    def upid(self) -> str: ...

    @property
    def user(self) -> str: ...

    def log(self, line: str) -> None: ...

    def warn(self, line: str) -> None: ...

    def step(self, name: str, fraction: float) -> None: ...


Work = Callable[[Task], Awaitable[None]]


@dataclass
class Account:
    """Collects the log of work that runs outside a task: a recovery, or a request from another node."""

    upid: str
    user: str = "root@pam"
    lines: list[str] = field(default_factory=list)

    def log(self, line: str) -> None:
        self.lines.append(line)

    def warn(self, line: str) -> None:
        self.lines.append(f"WARN: {line}")

    def step(self, name: str, fraction: float) -> None:
        return

    def warnings(self) -> list[str]:
        return [line.removeprefix("WARN: ") for line in self.lines if line.startswith("WARN: ")]


class Tasks(Protocol):
    def start(
        self, type_: str, id_: str, user: str, work: Callable[[Any], Awaitable[None]], guest_id: int | None = None
    ) -> str: ...

    def expect(self, guest_id: int) -> contextlib.AbstractContextManager[None]: ...


class GuestTasks:
    def __init__(self, runner: TaskRunner) -> None:
        self._runner = runner
        self._on: dict[str, int] = {}
        self._expected: list[int] = []

    def start(
        self, type_: str, id_: str, user: str, work: Callable[[Any], Awaitable[None]], guest_id: int | None = None
    ) -> str:
        """`guest_id` is the guest that the task changes if that is not `id_`, as with a clone."""

        async def watched(task: Any) -> None:
            try:
                await work(task)
            finally:
                self._on.pop(task.upid, None)

        with details.because(target=str(guest_id) if type_ in CLONES else details.current().target):
            upid = self._runner.start(type_, id_, user, watched)
        if guest_id is not None or id_.isdecimal():
            self._on[upid] = int(id_) if guest_id is None else guest_id
        return upid

    @contextlib.contextmanager
    def expect(self, guest_id: int) -> Iterator[None]:
        """Hold a guest whose task has not started yet, or which is locked on behalf of another guest's task."""
        self._expected.append(guest_id)
        try:
            yield
        finally:
            asyncio.get_running_loop().call_soon(
                self._expected.remove, guest_id
            )  # after the caller has started its task

    def held(self) -> set[int]:
        return {*self._expected, *self._on.values()}

    def is_held(self, guest_id: int) -> bool:
        return guest_id in self._expected or bool(self.holders(guest_id))

    def holders(self, guest_id: int) -> list[str]:
        """The UPIDs of the tasks that work on this guest."""
        return [upid for upid, held in self._on.items() if held == guest_id]
