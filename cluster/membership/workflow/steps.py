"""Runs a workflow: named steps in order, each with a deadline and a rollback.

A step is journalled before it starts. If it fails, is stopped or times out, all started steps are undone in reverse
order. The rollback uses only the journal's facts, so `resume.py` can run it after `kill -9`."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Awaitable, Callable, Coroutine, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, Protocol, TypeVar

from cluster.deadline import time_limit
from cluster.disk_space import disk_fault
from cluster.errors import QuireError, TaskFailed, Unavailable
from cluster.membership.workflow.journal import Journal, Record
from cluster.message import Message, joined

UNDO_DEADLINE_S = 60.0
INTERRUPTED = Message("The daemon stopped during this task.")

_T = TypeVar("_T")
_log = logging.getLogger(__name__)


class TaskLog(Protocol):
    """The task that a workflow runs in."""

    @property
    def upid(self) -> str: ...

    @property
    def user(self) -> str: ...

    def log(self, line: str) -> None: ...

    def step(self, name: str, fraction: float) -> None: ...

    def warn(self, line: str) -> None: ...


class Run:
    """A step's access to the journal and the task log."""

    def __init__(self, journal: Journal, record: Record, task: TaskLog) -> None:
        self._journal, self._record, self._task = journal, record, task
        self.facts, self.user, self.last_status = record.facts, record.user, ""

    def note(self, **facts: str) -> None:
        """Durably records facts for the rollback."""
        self.facts.update(facts)
        self._journal.write(self._record)

    def log(self, line: str) -> None:
        self.last_status = line
        self._task.log(line)

    def warn(self, line: str) -> None:
        self._task.warn(line)


Do = Callable[[Run], Awaitable[str | None]]
Undo = Callable[[Mapping[str, str]], Awaitable[str | None]]


@dataclass(frozen=True, slots=True)
class Step:
    """`do` may return a remark for the log. `advice` is shown if the step fails. A preview runs the `read_only`
    steps."""

    name: str
    title: str
    do: Do
    deadline_s: float
    advice: str = ""
    read_only: bool = False


@dataclass(frozen=True, slots=True)
class UndoStep:
    """Must be idempotent, also for a half-done step. `do` returns None on success, "" if there was nothing to do, or a
    sentence about an uncertain outcome. `left_over` describes what remains on another node if `do` fails."""

    title: str
    do: Undo
    left_over: str = ""


@dataclass(frozen=True, slots=True)
class Workflow:
    """A failure in a `finishing` step is only a warning. `undo` is keyed by step name. `done` is the last log line."""

    name: str
    steps: Sequence[Step]
    finishing: Sequence[Step]
    undo: Mapping[str, UndoStep]
    done: str
    facts: Mapping[str, str] = field(default_factory=dict)


async def run(workflow: Workflow, journal: Journal, task: TaskLog) -> None:
    """Completes the workflow, or rolls it back and raises TaskFailed."""
    unfinished = journal.read()
    if unfinished is not None and unfinished.state != "remainder":
        raise TaskFailed(
            Message(
                "An earlier operation on this node has not been rolled back yet. Restart the daemon, then try again."
            )
        )
    record = Record(workflow.name, task.upid, task.user, dict(workflow.facts))
    state = Run(journal, record, task)
    total = len(workflow.steps) + len(workflow.finishing)
    step = workflow.steps[0]
    try:
        for index, step in enumerate(workflow.steps):
            record.begun.append(step.name)
            journal.write(record)
            await _perform(step, state, task, index / total)
        record.state = "complete"
        journal.write(record)
    except Exception as error:
        await _fail(workflow, record, journal, task, _failure_message(step, error, state), step.advice)
    except asyncio.CancelledError:
        _accept_cancellation()
        await _fail(workflow, record, journal, task, Message("Stopped during “{step}”.", step=step.title), "")
    await _uninterrupted(_finish(workflow, state, task, journal))


@dataclass(frozen=True, slots=True)
class Rollback:
    """A log line for each undo step, and a description of the resulting state."""

    lines: tuple[str, ...]
    outcome: str


async def roll_back(undo: Mapping[str, UndoStep], record: Record, journal: Journal) -> Rollback:
    """Undo steps that fail stay in the journal, and are retried when the daemon starts."""
    lines, unknown, kept = [], [], []
    for name in reversed(record.begun):
        step = undo.get(name)
        if step is None:
            continue
        try:
            async with time_limit(UNDO_DEADLINE_S):
                remark = await step.do(record.facts)
        except Exception as error:
            lines.append(f"{step.title}: failed: {_reason(error, UNDO_DEADLINE_S)}")
            kept.append(name)
            continue
        if remark is None:
            lines.append(f"{step.title}: OK")
        elif remark:
            unknown.append(remark)
    record.begun = kept[::-1]
    record.state = "begun" if any(not undo[name].left_over for name in kept) else "remainder"
    try:
        if kept:
            journal.write(record)
        else:
            journal.clear()
    except Unavailable as error:
        lines.append(_sentence(error.message))  # the old record lists more steps, and undoing twice is safe
    return Rollback(tuple(lines), _outcome([undo[name] for name in kept], unknown))


def _outcome(failed: list[UndoStep], unknown: list[str]) -> str:
    if not failed and not unknown:
        return Message("All changes were rolled back.")
    stuck = [
        Message("“{step}” failed; it is retried when the daemon starts.", step=step.title)
        for step in failed
        if not step.left_over
    ]
    return joined(
        [*(stuck or [Message("Nothing was changed on this node.")]), *unknown, *(step.left_over for step in failed)]
    )


async def _perform(step: Step, state: Run, task: TaskLog, fraction: float) -> None:
    task.step(step.title, fraction)
    state.last_status = ""
    async with time_limit(step.deadline_s):
        remark = await step.do(state)
    task.log(f"{step.title}: {remark or 'OK'}")


async def _finish(workflow: Workflow, state: Run, task: TaskLog, journal: Journal) -> None:
    total = len(workflow.steps) + len(workflow.finishing)
    for index, step in enumerate(workflow.finishing, len(workflow.steps)):
        try:
            await _perform(step, state, task, index / total)
        except Exception as error:
            task.warn(joined([_failure_message(step, error, state), step.advice]))
    journal.clear()
    task.log(workflow.done)


async def _fail(
    workflow: Workflow, record: Record, journal: Journal, task: TaskLog, sentence: str, advice: str
) -> None:
    task.log(sentence)
    task.step(Message("Rolling back"), 1.0)
    rollback = await _uninterrupted(roll_back(workflow.undo, record, journal))
    for line in rollback.lines:
        task.log(line)
    raise TaskFailed(joined([sentence, rollback.outcome, advice])) from None


async def _uninterrupted(work: Coroutine[Any, Any, _T]) -> _T:
    """A rollback has a deadline, so it ignores further cancellations."""
    task = asyncio.ensure_future(work)
    while not task.done():
        try:
            await asyncio.wait({task})
        except asyncio.CancelledError:
            _accept_cancellation()
    return task.result()


def _accept_cancellation() -> None:
    current = asyncio.current_task()
    if current is not None:
        current.uncancel()


def _failure_message(step: Step, error: Exception, state: Run) -> str:
    reason = _reason(error, step.deadline_s)
    if isinstance(error, TimeoutError) and state.last_status:
        reason = Message("{reason} Last: {status}", reason=reason, status=_sentence(state.last_status))
    return Message("{step} failed: {reason}", step=step.title, reason=reason)


def _reason(error: Exception, deadline_s: float) -> str:
    if isinstance(error, QuireError):
        return _sentence(error.message)
    if isinstance(error, TimeoutError):
        return Message("timed out after {seconds} s.", seconds=f"{deadline_s:g}")
    # The text of an unexpected error could contain secrets, so only the daemon's log gets it.
    _log.error("a step failed unexpectedly", exc_info=error)
    return disk_fault(error) or f"an internal error ({type(error).__name__}), see the daemon's log."


def _sentence(text: str) -> str:
    text = text if isinstance(text, Message) else text.strip()
    return text if text.endswith((".", "!", "?")) else joined([text, "."], "")
