"""The jobs of this node's guests: begun when they are due, ended when their guest is needed, and their logs."""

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
from cluster.errors import Changed, PeerError, QuireError, Unavailable
from cluster.message import Message
from cluster.node.guests.holders import Account, Task
from cluster.node.proposals import propose
from cluster.node.replication.run import Run, Source
from cluster.node.replication.status import next_run_s
from cluster.replica.operations import AnyOperation
from cluster.replication import moves, records
from cluster.replication.jobs import Job
from cluster.replication.records import Outcome

AT_ONCE = 2
LOOK_S, SHOWN_AFTER_S = 0.5, 5.0  # a shorter run costs the store one change, not two
AGAIN_S, SPOILED_MAX = 10.0, 3
LOG_LINES_MAX, ERROR_LENGTH_MAX = 1000, 500
URGENT = ("qmigrate", "vzmigrate", "qmdestroy", "vzdestroy", "qmrollback", "vzrollback", "qmsuspend")

log = logging.getLogger(__name__)


@dataclass
class RunLog(Account):
    """Its first lines and its last."""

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
    """`holders` are the tasks that work on a guest; `ended` is called after each run."""

    def __init__(
        self, source: Source, folder: Path, holders: Callable[[int], list[str]], ended: Callable[[], None]
    ) -> None:
        self._source, self._files, self._store, self._folder = source, source.files, source.store, folder
        self._holders, self._ended = holders, ended
        self._running: dict[int, _Running] = {}  # by guest
        self._asked: set[str] = set()
        self._not_before_s: dict[str, float] = {}
        self._spoiled: dict[str, int] = {}
        self._online: Collection[str] = ()

    def ask(self, job: Job) -> None:
        """For a run as soon as can be."""
        self._asked.add(job.name)

    def is_asked(self, job: Job) -> bool:
        return job.name in self._asked

    def runs(self, guest_id: int) -> Job | None:
        return self._running[guest_id].job if guest_id in self._running else None

    def log_of(self, job: Job) -> list[str]:
        """Of the run under way, else of the last on this node."""
        if (running := self._running.get(job.guest_id)) and running.job.name == job.name:
            return list(running.log.lines)
        try:
            return self._log_path(job).read_text(errors="replace").splitlines()
        except FileNotFoundError:
            return []

    async def look(self, online: Collection[str]) -> None:
        """With a tree that is up to date."""
        back, self._online = {each for each in online if self._online and each not in self._online}, online
        await self._follow()
        tree, now_s, due = self._store.tree, self._source.now_s(), []
        own = [job for job in self._own() if job.source == self._files.node]
        self._asked &= {job.name for job in own}
        for job in own:
            if job.target in back and not job.is_disabled and records.outcome_of(tree, job).failures:
                self._asked.add(job.name)
            at_s = 0 if job.name in self._asked else next_run_s(tree, job)
            if at_s is not None and max(at_s, self._not_before_s.get(job.name, 0)) <= now_s:
                due.append((at_s, job))
        for _, job in sorted(due, key=lambda each: each[0]):
            is_free = self._files.settings(job.guest_id).get("lock") in (None, "suspended")
            is_free = is_free and job.guest_id not in self._running and not self._is_needed(job.guest_id)
            if is_free and len(self._running) < AT_ONCE:
                self._asked.discard(job.name)
                running = self._running[job.guest_id] = _Running(job, RunLog(job.name))
                running.task = asyncio.create_task(self._run(job, running.log), name=f"replication job {job.name}")

    async def rest(self) -> None:
        """Until the runs under way have ended."""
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
        """Jobs of a guest that has come. One that has come without its disks waits until it has taken its copy."""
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

    # --- one run ----------------------------------------------------------------------------------------------------

    async def _run(self, job: Job, told: RunLog) -> None:
        began_s, last = self._source.now_s(), records.outcome_of(self._store.tree, job)
        is_noted = False
        try:
            told.log("start replication job")
            try:
                await self._watched(job, told, began_s)
                self._spoiled.pop(job.name, None)
                told.log("end replication job")
            except QuireError as error:
                await self._failed(job, told, error, began_s, last)
            except OSError as error:
                await self._failed(
                    job, told, Unavailable(f"{error.filename or job.source}: {error.strerror}."), began_s, last
                )
            is_noted = True
            await asyncio.to_thread(self._keep_log, job, told.lines)
        except (QuireError, OSError) as error:
            log.warning("The end of replication job %s is not noted: %s", job.name, error)
        finally:
            if not is_noted:  # it is due still
                self._not_before_s[job.name] = self._source.now_s() + AGAIN_S
            del self._running[job.guest_id]
            self._ended()

    async def _failed(self, job: Job, told: RunLog, error: QuireError, began_s: float, last: Outcome) -> None:
        """A run that the guest's own life has spoiled is no failure, unless that happens again and again."""
        if isinstance(error, Changed) and self._spoiled.get(job.name, 0) < SPOILED_MAX:
            self._spoiled[job.name] = self._spoiled.get(job.name, 0) + 1
            self._not_before_s[job.name] = self._source.now_s() + AGAIN_S
            told.log(f"This run is given up, and made again: {error.message}")
            if not job.is_disabled:
                self._asked.add(job.name)
            await self._note(job, last)
            return
        told.log(f"end replication job with error: {error.message}")
        duration_s = round(self._source.now_s() - began_s, 1)
        await self._note(job, Outcome(int(began_s), duration_s, last.failures + 1, error.message[:ERROR_LENGTH_MAX]))

    async def _watched(self, job: Job, told: RunLog, began_s: float) -> None:
        """A migration does not wait for a copy, and a job that is removed or switched off ends."""

        async def work(task: Task) -> None:
            run = Run(self._source, job, task.log)
            await run.copy(lambda: Outcome(int(began_s), round(self._source.now_s() - began_s, 1), sent=run.sent))
            task.log(f"{run.sent / (1 << 20):.1f} MiB were sent.")

        read_event(job.schedule)
        if job.target not in self._online:
            raise PeerError(Message("{target} is offline.", target=job.target))
        working = asyncio.ensure_future(self._source.disks.in_turn(job.guest_id, work)(told))
        try:
            is_shown = False
            while not (await asyncio.wait([working], timeout=LOOK_S))[0]:
                now = self._as_it_is(job)
                if now is None or (now.is_disabled and not job.is_disabled):
                    raise Changed("The job was changed meanwhile.")
                if self._is_needed(job.guest_id):
                    raise Changed("Other work on the guest goes first.")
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

    async def _note(self, job: Job, outcome: Outcome) -> None:
        outcome = msgspec.structs.replace(outcome, running_s=0)
        if self._as_it_is(job) is not None and records.outcome_of(self._store.tree, job) != outcome:
            await propose(self._store, lambda: records.writing(records.outcome_path(job), outcome))

    def _as_it_is(self, job: Job) -> Job | None:
        return next((each for each in self._own() if (each.name, each.target) == (job.name, job.target)), None)

    def _is_needed(self, guest_id: int) -> bool:
        return any(f":{type_}:" in upid for upid in self._holders(guest_id) for type_ in URGENT)

    def _keep_log(self, job: Job, lines: list[str]) -> None:
        self._folder.mkdir(mode=0o700, exist_ok=True)
        self._log_path(job).write_text("".join(f"{line}\n" for line in lines))

    def _log_path(self, job: Job) -> Path:
        return self._folder / f"{job.guest_id}-{job.number}.log"
