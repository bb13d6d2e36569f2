"""Runs the tasks that apply changes to this host's network, one after the other."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from dataclasses import dataclass, field

from cluster.deadline import wait_for_event
from cluster.errors import Busy, Conflict, NotFound, QuireError, TaskFailed
from cluster.message import Message
from cluster.network.host import diff, pending
from cluster.network.host.model import Change, Interface
from cluster.node.host_network.host import Host
from cluster.node.tasks.task_runner import TaskContext, TaskRunner

QUEUED_MAX = 16
WAIT_S = 25.0  # of a request; a request that another node has forwarded times out soon after


@dataclass(eq=False)
class Run:
    """`confirm_s` is 0 if the task confirms the change by itself. `until_s` is set while it waits for the user."""

    change: Change
    confirm_s: int = 0
    task_type: str = "srvreload"
    task_id: str = "networking"
    on_end: Callable[[Change, bool], None] | None = None
    upid: str = ""
    until_s: float = 0.0
    failure: str = ""
    is_reverted: bool = False
    tested: asyncio.Event = field(default_factory=asyncio.Event)  # also set when the run ends
    ended: asyncio.Event = field(default_factory=asyncio.Event)

    async def wait(self, event: asyncio.Event) -> None:
        """Raises TaskFailed if the run has failed, and Busy if the event takes too long."""
        await wait_for_event(event, WAIT_S)
        if self.failure:
            raise TaskFailed(self.failure)
        if not event.is_set():
            raise Busy(Message("The network change is still running. Check the result of its task."))


class Applies:
    def __init__(self, host: Host, tasks: TaskRunner, now_s: Callable[[], float]) -> None:
        self._host, self._tasks, self._now_s = host, tasks, now_s
        self.runs: list[Run] = []
        self.failure = ""  # of the last run

    async def layout(self) -> dict[str, Interface]:
        """The host's layout after the running applies. Clients do not always wait for them before their next call."""
        return pending.settled(self.runs[-1].change.after) if self.runs else await self._host.layout()

    def unconfirmed(self) -> Run | None:
        return next((run for run in self.runs if run.confirm_s), None)

    def check_ready(self) -> None:
        if self.unconfirmed():
            raise Conflict(Message("A network change is pending confirmation. Confirm or revert it first."))
        if len(self.runs) >= QUEUED_MAX:
            raise Busy(Message("Too many network changes are waiting to be applied. Try again later."))

    def start(self, run: Run, user: str, warnings: list[str]) -> None:
        self.check_ready()
        previous = self.runs[-1] if self.runs else None

        async def work(task: TaskContext) -> None:
            try:
                await self._apply(run, previous, task, warnings)
            except asyncio.CancelledError:
                run.failure = Message("The network change was reverted.")
                if run.is_reverted:
                    raise TaskFailed(run.failure) from None
                raise
            except Exception as error:
                is_expected = isinstance(error, QuireError)
                run.failure = (
                    error.args[0] if is_expected else Message("The network change failed. See the node's log.")
                )
                raise
            finally:
                self._end(run)

        run.upid = self._tasks.start(run.task_type, run.task_id, user, work)
        self.runs.append(run)
        self.failure = ""

    async def confirm(self) -> None:
        """Returns when the change is permanent."""
        if (run := self.unconfirmed()) is None:
            raise NotFound(Message("No network change is pending confirmation. It may have timed out."))
        await run.wait(run.tested)
        if run.until_s and not run.is_reverted:
            run.confirm_s, run.until_s = 0, 0.0
            self._host.confirm()
        await run.wait(run.ended)

    async def roll_back(self) -> None:
        """Roll back the change that needs a confirmation, if there is one."""
        if (run := self.unconfirmed()) is None:
            return
        if not run.is_reverted:
            run.is_reverted = True
            self._tasks.stop(run.upid)
        await wait_for_event(run.ended, WAIT_S)

    async def _apply(self, run: Run, previous: Run | None, task: TaskContext, warnings: list[str]) -> None:
        def on_waiting() -> None:
            run.until_s = self._now_s() + run.confirm_s
            run.tested.set()

        change = run.change
        if previous is not None:
            task.log("Waiting for the previous network change.")
            await previous.ended.wait()
            if previous.failure:
                raise TaskFailed(Message("The previous network change failed: {reason}", reason=previous.failure))
            change, _ = pending.rebased(change, await self._host.layout())
            await self._host.check(change)
        if not change.names:
            task.log("There are no pending changes.")
            return
        for line in (*diff.changes_text(change).expandtabs(4).splitlines(), *warnings):
            task.log(line)
        await self._host.apply(change, task, run.confirm_s, on_waiting)

    def _end(self, run: Run) -> None:
        self.runs.remove(run)
        self.failure = "" if run.is_reverted else run.failure
        if run.on_end is not None:
            run.on_end(run.change, not run.failure)
        run.until_s = 0.0
        run.tested.set()
        run.ended.set()
