"""Starts this node's part of each job when it is due (`cluster/backup/job_runs.py`), and records the results.

Its state is a local file. Losing it costs at most one missed run.
"""

from __future__ import annotations

import logging
from collections.abc import Callable
from dataclasses import dataclass, field, replace
from datetime import tzinfo
from pathlib import Path
from typing import Protocol

import msgspec

from cluster import codec
from cluster.access.names import ROOT
from cluster.alerts.condition import Condition
from cluster.backup import coverage, job_runs
from cluster.backup.coverage import Guest
from cluster.backup.job_file import DRILL_DEFAULTS, Job, JobFile
from cluster.backup.job_runs import Outcome, Turn
from cluster.errors import Conflict, NotFound, QuireError
from cluster.message import Message, listed
from cluster.model import TaskState
from cluster.node.backup.jobs.files import JobFiles
from cluster.node.engine.corosync_files import write_durably
from cluster.node.tasks.details import because
from cluster.node.tasks.task_runner import UNEXPECTED

LOOK_S = 60
GRACE_S = 2 * coverage.DAY_S  # a new guest has two nights to be backed up and verified
NAMED_MAX = 12

log = logging.getLogger(__name__)


class Work(Protocol):
    """The tasks that a scheduler starts, identified by UPID."""

    def back_up(self, job: Job, guest_ids: list[int], user: str) -> list[str]:
        """Raises Busy or Unavailable if no task can start."""

    def start_restore_test(self, guest_id: int) -> str: ...

    def status(self, upid: str) -> TaskState:
        """Raises NotFound."""


@dataclass(slots=True)
class SchedulerState:
    """`running` and `outcomes` are by job ID. `wanting_since_s` is since when each guest has been unverified."""

    turns: dict[str, Turn] = field(default_factory=dict)
    running: dict[str, list[str]] = field(default_factory=dict)
    outcomes: dict[str, Outcome] = field(default_factory=dict)
    wanting_since_s: dict[int, int] = field(default_factory=dict)


@dataclass(slots=True)
class TestWindow:
    """The current round of restore tests. No test starts after `until_s`."""

    until_s: int
    waiting: list[int]
    upid: str = ""


@dataclass(frozen=True, slots=True)
class _Review:
    """The alert about unverified guests, valid for one state of the store."""

    store: tuple[int, int]
    made_s: int
    until_s: int
    conditions: list[Condition]


class Scheduler:
    """`conditions` are the problems that the last round found. A `zone` of None is the host's."""

    def __init__(
        self, node: str, files: JobFiles, work: Work, path: Path, now_s: Callable[[], float], zone: tzinfo | None = None
    ) -> None:
        self._node, self._files, self._work, self._path, self._now_s, self._zone = node, files, work, path, now_s, zone
        self._started_s = self._looked_s = int(now_s())
        self._is_first_look = True
        self._window: TestWindow | None = None
        self._review: _Review | None = None
        try:
            self._kept = path.read_bytes()
            self._state = codec.unpack_json(self._kept, SchedulerState)
        except (OSError, msgspec.DecodeError, ValueError):
            self._kept, self._state = b"", SchedulerState()
        self.conditions: tuple[Condition, ...] = ()

    async def look(self) -> None:
        """One round. Call it only while the store is writable: without quorum, jobs wait. Raises the store's errors."""
        now_s, file, memory = int(self._now_s()), self._files.read(), self._state
        every = [*file.jobs.values(), file.drill]
        if self._is_first_look:
            self._is_first_look, memory.turns = False, job_runs.at_start(memory.turns, every, self._started_s)
        memory.turns = job_runs.followed(memory.turns, every, min(now_s, max(self._looked_s, now_s - LOOK_S)))
        self._looked_s = now_s
        self._settle(file, now_s)
        for job in every:
            is_running = self._window is not None if job is file.drill else job.name in memory.running
            if not is_running and job_runs.is_due(job, memory.turns[job.key], now_s, self._zone):
                memory.turns[job.key] = Turn(now_s, job.schedule)
                self._begin_due(job, file, now_s)
        self._test_next(file, now_s)
        self.conditions = (*self._failed(file), *self._unverified(file, now_s))
        self._keep()
        await self._files.write_outcomes(self._node, dict(memory.outcomes))

    def run(self, job: Job, user: str) -> str:
        """Starts this node's part now. Returns the UPID of its last task, or "" if the node has no part."""
        now_s, file, every = int(self._now_s()), self._files.read(), self._files.guests()
        self._settle(file, now_s)
        if job.name in self._state.running:
            raise Conflict(Message("The job {name} is already running on {node}.", name=job.name, node=self._node))
        own = [each.guest_id for each in coverage.selected(job, every, file.excuses) if each.node == self._node]
        gone = job.ids("vmid") - {each.guest_id for each in every}
        with because(Message("Backup job {name}", name=job.name)):
            upids = self._work.back_up(job, sorted({*own, *gone}), user) if job.is_for(self._node) else []
        if not upids:
            self._state.outcomes.pop(job.name, None)
            return ""
        self._state.running[job.name] = upids
        before = self._state.outcomes.get(job.name)  # a failure stands until a run has succeeded
        self._state.outcomes[job.name] = Outcome(upids[-1], now_s, 0, before.status if before else "OK")
        return upids[-1]

    def _begin_due(self, job: Job, file: JobFile, now_s: int) -> None:
        if job is file.drill:
            waiting = [each.guest_id for each in coverage.to_drill(self._own_guests(), file.excuses, now_s)]
            self._window = TestWindow(now_s + window_s(job), waiting)
            return
        try:
            self.run(job, ROOT)
        except QuireError as error:
            self._state.outcomes[job.name] = Outcome("", now_s, now_s, error.message)

    def _settle(self, file: JobFile, now_s: int) -> None:
        memory = self._state
        for name, upids in list(memory.running.items()):
            ends = [self._end(upid) for upid in upids]
            if None not in ends:
                del memory.running[name]
                begun = memory.outcomes.get(name, Outcome("", now_s, 0, ""))
                each = [replace(begun, upid=u, end_s=now_s, status=s or "") for u, s in zip(upids, ends, strict=True)]
                memory.outcomes[name] = max(reversed(each), key=lambda one: (one.failed, one.status != "OK"))
        mine = {name for name, job in file.jobs.items() if job.is_for(self._node)}
        memory.outcomes = {name: outcome for name, outcome in memory.outcomes.items() if name in mine}

    def _end(self, upid: str) -> str | None:
        """The task's final status; None while it runs."""
        try:
            state = self._work.status(upid)
        except NotFound:
            return UNEXPECTED
        return None if state.end_time_s is None else state.status

    def _test_next(self, file: JobFile, now_s: int) -> None:
        window = self._window
        if window is None or (window.upid and self._end(window.upid) is None):
            return
        here = {each.guest_id for each in self._own_guests()}
        while window.waiting and now_s < window.until_s and file.drill.enabled:
            if (guest_id := window.waiting.pop(0)) in here:
                try:
                    with because(Message("Scheduled restore test")):
                        window.upid = self._work.start_restore_test(guest_id)
                    return
                except QuireError as error:
                    log.warning("Cannot start the restore test of guest %d: %s", guest_id, error.message)
        self._window = None

    def _failed(self, file: JobFile) -> list[Condition]:
        return [
            Condition(
                f"backup-failed/{self._node}/{name}",
                "backup-failed",
                self._node,
                Message(
                    "The backup job {name} failed on {node}: {status}",
                    name=name,
                    node=self._node,
                    status=outcome.status,
                ),
            )
            for name, outcome in self._state.outcomes.items()
            if outcome.failed and file.jobs[name].enabled
        ]

    def _own_guests(self, *, with_settings: bool = True) -> list[Guest]:
        return self._files.guests(lambda _id, node: node == self._node, with_settings=with_settings)

    def _unverified(self, file: JobFile, now_s: int) -> list[Condition]:
        """Reads the guests again only after a change in the store, or when a grace period or a restore test expires."""
        tree, last = self._files.store.tree, self._review
        if last is None or last.store != (id(tree), tree.version) or not last.made_s <= now_s < last.until_s:
            guests = self._own_guests(with_settings=bool(file.jobs))  # slow to parse, and only jobs depend on them
            conditions = self._review_guests(file, guests, now_s)
            deadlines = [since_s + GRACE_S for since_s in self._state.wanting_since_s.values()]
            deadlines += [each.record.proof.time + coverage.PROOF_HOLDS_S for each in guests if each.record.proof]
            until_s = min((each for each in deadlines if each > now_s), default=now_s + GRACE_S)
            last = self._review = _Review((id(tree), tree.version), now_s, until_s, conditions)
        return last.conditions

    def _review_guests(self, file: JobFile, guests: list[Guest], now_s: int) -> list[Condition]:
        jobs, before = coverage.jobs_by_guest(file, guests), self._state.wanting_since_s
        stands = {each.guest_id: coverage.standing(each, jobs[each.guest_id], file, now_s) for each in guests}
        since_s = {one: before.get(one, now_s) for one, standing in stands.items() if standing not in coverage.SOUND}
        self._state.wanting_since_s = since_s
        late = [str(one) for one in since_s if stands[one] == "drill-failed" or now_s - since_s[one] >= GRACE_S]
        names = listed(late, NAMED_MAX) if len(late) > NAMED_MAX else ", ".join(late)
        sentence = Message("Guests on {node} without a verified backup: {guests}.", node=self._node, guests=names)
        return [Condition(f"backup-unproven/{self._node}", "backup-unproven", self._node, sentence)] if late else []

    def _keep(self) -> None:
        if (data := codec.pack_json(self._state)) != self._kept:
            try:
                write_durably(self._path, data, 0o600)
                self._kept = data
            except (OSError, QuireError) as error:  # a full disk must not stop the jobs
                log.warning("%s cannot be written: %s", self._path, error)


def window_s(drill: Job) -> int:
    minutes = drill.values["window"]
    return 60 * int(minutes if minutes.isascii() and minutes.isdigit() else DRILL_DEFAULTS["window"])
