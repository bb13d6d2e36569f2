"""Activates a change, tests it, and then persists it or rolls it back."""

from __future__ import annotations

import asyncio
import functools
import uuid
from collections.abc import Awaitable, Callable

from cluster.deadline import time_limit
from cluster.errors import QuireError, TaskFailed
from cluster.message import Message, joined
from cluster.netconfig import kernel, managers, routing
from cluster.netconfig.trial import checks, guard, steps
from cluster.netconfig.trial.checks import Expected
from cluster.netconfig.trial.journal import Edit, Journal, Trial, acquire

MARGIN_S = 60.0  # before the rollback service overrules a daemon that is still alive


class Transaction:
    def __init__(self, journal: Journal, edit: Edit, upid: str, log: Callable[[str], None]) -> None:
        self._journal, self._log, self._trial = journal, log, Trial(uuid.uuid4().hex, upid, edit)

    async def run(self, expected: Expected, confirmation: Callable[[], Awaitable[None]], confirm_s: float) -> None:
        """`confirmation` returns within `confirm_s`, or raises. If this raises, the change has been rolled back."""
        async with self._journal.locked() as record:
            await steps.finish(self._journal, record)  # a rollback that has failed
        self._trial.scratch.mkdir(parents=True)
        with self._trial.owner.open("wb") as owner:
            await acquire(owner, 1)
            try:
                await self._activate(steps.STEP_S + checks.TIMEOUT_S + confirm_s + MARGIN_S)
                if problems := await checks.wait(functools.partial(checks.problems, expected), self._log):
                    raise TaskFailed(joined(problems[:3]))
                self._log(_passed(expected))
                await confirmation()
                await self._commit()
            except BaseException as error:
                self._log(f"Rolling back: {str(error) or 'The task was stopped.'}")
                await _uninterrupted(self._roll_back())
                if isinstance(error, QuireError):
                    raise TaskFailed(Message("The change was rolled back. {reason}", reason=error.message)) from None
                raise
            await _uninterrupted(self._finish())

    async def _activate(self, timeout_s: float) -> None:
        edit = self._trial.edit
        async with self._journal.locked() as record:
            record.trial = self._trial
            self._journal.save(record)
            await guard.arm(self._journal, self._trial, timeout_s)
            self._log(f"Automatic rollback is armed. Activating the change with {edit.manager}.")
            try:
                async with time_limit(steps.STEP_S):
                    manager, scratch = managers.named(edit.manager, self._journal.folder), self._trial.scratch
                    async with routing.activating(edit.change, await kernel.state(), scratch):
                        await manager.activate(edit.change, scratch)
            except TimeoutError:
                raise TaskFailed(Message("{program} did not finish in time.", program=edit.manager)) from None

    async def _commit(self) -> None:
        async with self._journal.locked() as record:
            if record.trial is None:
                raise TaskFailed(Message("The daemon did not finish the change in time."))
            steps.commit(self._journal, record)
        for path, content in self._trial.edit.new.items():
            self._log(f"{'Deleted' if content is None else 'Wrote'} {path}")

    async def _finish(self) -> None:
        async with self._journal.locked() as record:
            await steps.finish(self._journal, record)

    async def _roll_back(self) -> None:
        edit = self._trial.edit
        try:
            await self._finish()
        except QuireError as error:
            raise TaskFailed(
                Message(
                    "The rollback failed: {reason} A reboot restores the previous configuration.",
                    reason=error.message,
                )
            ) from None
        expected = Expected(responders=edit.responded)
        problems = await checks.wait(functools.partial(checks.problems, expected), self._log)
        self._log(" ".join(["The previous configuration is active again.", *problems]))


async def _uninterrupted(work: Awaitable[None]) -> None:
    """A request to stop comes too late for the end of a trial."""
    task = asyncio.ensure_future(work)
    while not task.done():
        try:
            await asyncio.wait([task])
        except asyncio.CancelledError:
            if (current := asyncio.current_task()) is not None:
                current.uncancel()
    task.result()


def _passed(expected: Expected) -> str:
    names = dict.fromkeys(each.node or f"gateway {each.address}" for each in expected.responders)
    if not names:
        return "The interfaces are configured. No gateway or other node was available for a connectivity test."
    return f"The interfaces are configured. Responding: {', '.join(names)}."
