"""Runs the jobs of this node's guests when they are due, aborts them when a task needs the guest, and keeps their
logs."""

from __future__ import annotations

import asyncio
import contextlib
import logging
import time
from collections.abc import Callable, Collection
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path

import msgspec

from cluster.backup.calendar import read_event
from cluster.errors import Changed, PeerError, QuireError, TaskFailed
from cluster.message import Message
from cluster.node.guests.operations import Operations
from cluster.node.guests.tasks import Account, Task
from cluster.node.migration.replica_transfer import Sync
from cluster.node.proposals import propose
from cluster.node.replication.run import Run, Source
from cluster.node.replication.status import next_run_s
from cluster.replica.operations import AnyOperation
from cluster.replication import moves, records
from cluster.replication.jobs import Job
from cluster.replication.records import Outcome
from cluster.storage import os_errors

AT_ONCE = 2
POLL_S, SHOWN_AFTER_S = 0.5, 5.0  # a shorter run costs the store one change, not two
AGAIN_S, ABORTS_MAX = 10.0, 3
LOG_LINES_MAX, ERROR_LENGTH_MAX = 1000, 500
URGENT = ("qmigrate", "vzmigrate", "qmdestroy", "vzdestroy", "qmrollback", "vzrollback", "qmsuspend")

log = logging.getLogger(__name__)


@dataclass
class RunLog(Account):
    """Keeps the first and the last lines."""

    def log(self, line: str) -> None:
        if len(self.lines) >= LOG_LINES_MAX:
            del self.lines[LOG_LINES_MAX // 2]
        self.lines.append(f"{time.strftime('%Y-%m-%d %H:%M:%S')} {self.upid}: {line}")


@dataclass
class _Running:
    job: Job
    log: RunLog
    task: asyncio.Task[None] = field(init=False)


class Runs:
    """`holders` lists the tasks that hold a guest. `ended` is called after each run."""

    def __init__(
        self,
        source: Source,
        operations: Operations,
        folder: Path,
        holders: Callable[[int], list[str]],
        ended: Callable[[], None],
    ) -> None:
        self._source, self._files, self._store, self._folder = source, source.files, source.store, folder
        self._operations = operations
        self._holders, self._ended = holders, ended
        self._running: dict[int, _Running] = {}  # by guest
        self._migrating: set[int] = set()
        self._requested: dict[str, Job] = {}  # each job as it was at the request
        self._not_before_s: dict[str, float] = {}
        self._aborted: dict[str, int] = {}
        self._online: Collection[str] = ()

    def ask(self, job: Job) -> None:
        """Requests a run as soon as possible. Disabling the job cancels the request."""
        self._requested[job.name] = job

    def is_asked(self, job: Job) -> bool:
        return job.name in self._requested

    def runs(self, guest_id: int) -> Job | None:
        return self._running[guest_id].job if guest_id in self._running else None

    def is_busy(self, guest_id: int) -> bool:
        return guest_id in self._running or guest_id in self._migrating

    async def sync(self, request: Sync) -> None:
        """Runs a job within a migration, which has the guest's turn and lock."""
        jobs, now_s = records.jobs_of(self._store.tree, request.guest_id), self._source.now_s
        if (job := next((each for each in jobs if each.target == request.outbound.target), None)) is None:
            raise Changed("The replication job was removed. Try again.")
        request.log(f"Updating the replica of job {job.name}.")
        run, began_s = Run(self._source, job, request.log, request), now_s()
        self._migrating.add(job.guest_id)
        try:
            await run.copy(lambda: Outcome(int(began_s), round(now_s() - began_s, 1), sent=run.sent))
        except QuireError as error:
            if isinstance(error, Changed | PeerError):
                raise
            try:  # the record makes the next migration avoid the replica
                await self._record_failure(job, error, began_s, records.outcome_of(self._store.tree, job))
            except QuireError:
                raise error from None
            raise TaskFailed(f"{error.message.rstrip('.')}. Migrate again to copy the disks in full.") from error
        finally:
            self._migrating.remove(job.guest_id)

    def log_of(self, job: Job) -> list[str]:
        """The log of the current run, else of the last one on this node."""
        if (running := self._running.get(job.guest_id)) and running.job.name == job.name:
            return list(running.log.lines)
        try:
            return self._log_path(job).read_text(errors="replace").splitlines()
        except FileNotFoundError:
            return []

    async def look(self, online: Collection[str]) -> None:
        """Starts the due jobs. Needs an up-to-date tree."""
        back, self._online = {each for each in online if self._online and each not in self._online}, online
        await self._follow()
        tree, now_s, due = self._store.tree, self._source.now_s(), []
        own = [job for job in self._own() if job.source == self._files.node]
        current = {job.name: job for job in own}
        self._requested = {name: job for name, job in self._requested.items() if _is_wanted(job, current.get(name))}
        for job in own:
            if job.target in back and not job.is_disabled and records.outcome_of(tree, job).failures:
                self.ask(job)
            at_s = 0 if job.name in self._requested else next_run_s(tree, job, now_s)
            is_paused = 0 < self._not_before_s.get(job.name, 0) - now_s <= AGAIN_S  # longer: the clock was set back
            if at_s is not None and at_s <= now_s and not is_paused:
                due.append((at_s, job))
        for _, job in sorted(due, key=lambda each: each[0]):
            is_free = self._files.settings(job.guest_id).get("lock") in (None, "suspended")
            is_free = is_free and job.guest_id not in self._running and not self._is_needed(job.guest_id)
            if is_free and len(self._running) < AT_ONCE:
                self._requested.pop(job.name, None)
                running = self._running[job.guest_id] = _Running(job, RunLog(job.name))
                running.task = asyncio.create_task(self._run(job, running.log), name=f"replication job {job.name}")

    async def rest(self) -> None:
        """Waits for the current runs."""
        await asyncio.gather(*(each.task for each in self._running.values()), return_exceptions=True)

    async def close(self) -> None:
        for each in self._running.values():
            each.task.cancel()
        await self.rest()

    def _own(self) -> list[Job]:
        guests, node = self._store.tree.guests, self._files.node
        return [
            job for job in records.all_jobs(self._store.tree) if (at := guests.get(job.guest_id)) and at.node == node
        ]

    async def _follow(self) -> None:
        """Updates the jobs of guests that have moved here. After a failover, this waits until the replica is in use."""
        store, node = self._store, self._files.node

        def arrived() -> set[int]:
            guests = {job.guest_id for job in self._own() if job.source != node}
            return {each for each in guests if records.copy_on(store.tree, node, each) is None}

        def marked(removal: str) -> list[Job]:
            return [job for job in self._own() if job.removal == removal]

        def following(guest_id: int) -> list[AnyOperation]:
            return moves.moved(store.tree, guest_id, "", node) if guest_id in arrived() else []

        for guest_id in arrived():
            await propose(store, partial(following, guest_id))
        await propose(store, lambda: moves.removed(store.tree, marked("full"), keep=False))
        await propose(store, lambda: moves.removed(store.tree, marked("local"), keep=True))

    async def _run(self, job: Job, run_log: RunLog) -> None:
        began_s, last = self._source.now_s(), records.outcome_of(self._store.tree, job)
        is_recorded = False
        try:
            run_log.log("start replication job")
            try:
                await self._watched(job, run_log, began_s)
                self._aborted.pop(job.name, None)
                run_log.log("end replication job")
            except QuireError as error:
                await self._failed(job, run_log, error, began_s, last)
            except OSError as error:
                await self._failed(job, run_log, os_errors.unavailable(error, job.source), began_s, last)
            is_recorded = True
            await asyncio.to_thread(self._keep_log, job, run_log.lines)
        except (QuireError, OSError) as error:
            log.warning("Cannot record the result of replication job %s: %s", job.name, error)
            run_log.log(f"The result cannot be saved, so the run will be retried: {error}")
            self._requested.setdefault(job.name, job)
            await asyncio.to_thread(self._keep_log, job, run_log.lines)
        finally:
            if not is_recorded:  # it is due still
                self._not_before_s[job.name] = self._source.now_s() + AGAIN_S
            del self._running[job.guest_id]
            self._ended()

    async def _failed(self, job: Job, run_log: RunLog, error: QuireError, began_s: float, last: Outcome) -> None:
        """A run invalidated by the guest's own activity is retried, and fails only if that keeps happening."""
        if isinstance(error, Changed) and self._aborted.get(job.name, 0) < ABORTS_MAX:
            self._aborted[job.name] = self._aborted.get(job.name, 0) + 1
            self._not_before_s[job.name] = self._source.now_s() + AGAIN_S
            if _is_wanted(job, self._current(job)):
                run_log.log(f"The run was aborted and will be retried: {error.message}")
                self.ask(job)
            else:
                run_log.log(f"The run was aborted: {error.message}")
            await self._record(job, last)
            return
        run_log.log(f"end replication job with error: {error.message}")
        await self._record_failure(job, error, began_s, last)

    async def _record_failure(self, job: Job, error: QuireError, began_s: float, last: Outcome) -> None:
        was_offline = isinstance(error, PeerError) and job.target not in self._online
        duration_s = round(self._source.now_s() - began_s, 1)
        reason = error.message if len(error.message) <= ERROR_LENGTH_MAX else error.message[:ERROR_LENGTH_MAX]
        await self._record(job, Outcome(int(began_s), duration_s, last.failures + 1, reason, was_offline=was_offline))

    async def _watched(self, job: Job, run_log: RunLog, began_s: float) -> None:
        """Aborts the run if an urgent task needs the guest, or the job is removed or disabled."""

        async def work(task: Task) -> None:
            async with self._operations.turn(task, job.guest_id):
                run = Run(self._source, job, task.log)
                await run.copy(lambda: Outcome(int(began_s), round(self._source.now_s() - began_s, 1), sent=run.sent))
            task.log(f"{run.sent / (1 << 20):.1f} MiB sent in total.")

        read_event(job.schedule)
        if job.target not in self._online:
            raise PeerError(Message("{target} is offline.", target=job.target))
        working = asyncio.ensure_future(work(run_log))
        try:
            is_shown = False
            while not (await asyncio.wait([working], timeout=POLL_S))[0]:
                if not _is_wanted(job, self._current(job)):
                    raise Changed("The job was changed during the run.")
                if self._is_needed(job.guest_id):
                    raise Changed("Another task needs the guest.")
                if not is_shown and self._source.now_s() > began_s + SHOWN_AFTER_S:
                    is_shown = True
                    with contextlib.suppress(QuireError):  # the run itself finds out what is wrong with the store
                        await self._show(job, began_s)
            working.result()
        finally:
            working.cancel()
            await asyncio.gather(working, return_exceptions=True)

    async def _show(self, job: Job, began_s: float) -> None:
        path, tree = records.outcome_path(job), self._store.tree

        def showing() -> list[AnyOperation]:
            last = records.outcome_of(tree, job)
            shown = records.writing(path, msgspec.structs.replace(last, running_s=int(began_s)))
            return [] if last.began_s >= int(began_s) else [records.unchanged(tree, path), *shown]

        await propose(self._store, showing)

    async def _record(self, job: Job, outcome: Outcome) -> None:
        outcome = msgspec.structs.replace(outcome, running_s=0)
        if self._current(job) is not None and records.outcome_of(self._store.tree, job) != outcome:
            await propose(self._store, lambda: records.writing(records.outcome_path(job), outcome))

    def _current(self, job: Job) -> Job | None:
        return next((each for each in self._own() if (each.name, each.target) == (job.name, job.target)), None)

    def _is_needed(self, guest_id: int) -> bool:
        return any(f":{type_}:" in upid for upid in self._holders(guest_id) for type_ in URGENT)

    def _keep_log(self, job: Job, lines: list[str]) -> None:
        try:
            self._folder.mkdir(mode=0o700, exist_ok=True)
            self._log_path(job).write_text("".join(f"{line}\n" for line in lines))
        except OSError as error:
            log.warning("Cannot save the log of replication job %s: %s", job.name, error)

    def _log_path(self, job: Job) -> Path:
        return self._folder / f"{job.guest_id}-{job.number}.log"


def _is_wanted(requested: Job, current: Job | None) -> bool:
    """A disabled job runs only if it was already disabled when the run was requested."""
    return current is not None and (requested.is_disabled or not current.is_disabled)
