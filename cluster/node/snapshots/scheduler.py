"""Runs the snapshot schedules for this node's guests. The decisions are in `cluster/snapshots/runs.py`."""

from __future__ import annotations

import asyncio
import logging
import math
from collections.abc import Callable
from dataclasses import dataclass
from functools import cache, partial

from cluster.alerts.condition import Condition
from cluster.deadline import wait_for_event
from cluster.errors import Changed, Conflict, QuireError
from cluster.events.task_text import guest_label
from cluster.guests.config import GuestConfig
from cluster.message import Message
from cluster.node.ages import Ages
from cluster.node.lifecycle import NodeService
from cluster.node.snapshots.selection import Selection
from cluster.node.snapshots.tasks import SnapshotTasks
from cluster.node.tasks.details import because
from cluster.snapshots import runs
from cluster.snapshots.schedules import Schedule

ROUND_S, LOCKED_S = 60, 3600
GUESTS_AT_ONCE = 2
FAILED = "snapshot-failed"

log = logging.getLogger(__name__)


@dataclass(slots=True)
class _Progress:
    """Of one schedule on one guest. A failed run is not repeated before the next one is due."""

    schedule: Schedule
    guest_id: int
    last_s: int = 0
    due_since_s: int | None = None
    failure: str = ""


class SnapshotScheduler(NodeService):
    """`is_busy` is true for a guest that a task works on."""

    def __init__(
        self,
        selection: Selection,
        tasks: SnapshotTasks,
        is_ready: Callable[[], bool],
        is_busy: Callable[[int], bool],
        now_s: Callable[[], float],
        ages: Ages,
    ) -> None:
        self._selection, self._files, self._tasks = selection, selection.files, tasks
        self._is_ready, self._is_busy, self._now_s, self._ages = is_ready, is_busy, now_s, ages
        self._progress: dict[tuple[str, int], _Progress] = {}
        self._problems: dict[str, str] = {}
        self._deadlines = self._files.cached(lambda: cache(self._satisfied_until))
        self._stopping = asyncio.Event()
        self.running: dict[int, asyncio.Task[None]] = {}

    async def watch(self) -> None:
        while not self._stopping.is_set():
            await wait_for_event(self._stopping, ROUND_S - self._now_s() % ROUND_S)
            await self.start_due()

    async def drain(self) -> None:
        self._stopping.set()
        for job in self.running.values():
            job.cancel()
        await asyncio.gather(*self.running.values(), return_exceptions=True)

    def conditions(self) -> list[Condition]:
        node = self._files.node
        return [
            *(Condition(f"{FAILED}/{name}", FAILED, node, text) for name, text in self._problems.items() if text),
            *(
                Condition(
                    f"{FAILED}/{each.guest_id}/{each.schedule.name}",
                    FAILED,
                    node,
                    failure_text(each.schedule, guest_label(each.guest_id, ""), each.failure),
                )
                for each in self._progress.values()
                if each.failure
            ),
        ]

    def is_unremedied(self, condition: Condition) -> bool:
        """Decided from the store, for any node's guest, because a restart or a migration loses the failure."""
        if condition.kind != FAILED:
            return False
        return self._deadlines()(condition.key.rpartition("/")[2], condition.guest) <= self._now_s()

    def _satisfied_until(self, name: str, guest_id: int) -> float:
        file = self._selection.schedules()
        if name in file.sections and self._selection.problem(name):
            return 0
        schedule, guests = file.valid.get(name), self._files.ids().keys() & {guest_id}
        if schedule is None or not schedule.enabled or not self._selection.guests(schedule, guests):
            return math.inf
        shifts_s = self._ages.shifts_s(_scope(schedule, guest_id))
        return runs.satisfied_until(schedule, self._files.find(guest_id).config, None, shifts_s)

    async def start_due(self) -> None:
        if not self._may_run():
            return
        file, progress, problems = self._selection.schedules(), {}, {}
        for name in file.sections:
            problems[name] = self._selection.problem(name)
            if not problems[name] and (schedule := file.valid.get(name)) and schedule.enabled:
                for guest_id in self._selection.guests(schedule, self._uncontested_ids()):
                    progress[schedule.identity, guest_id] = self._updated(schedule, guest_id)
            await asyncio.sleep(0)  # many schedules for many guests would stall the daemon
            if not self._may_run() or self._selection.schedules().sections.keys() != file.sections.keys():
                return
        self._progress, self._problems = progress, problems
        self._start_waiting()

    def _uncontested_ids(self) -> list[int]:
        files = self._files
        if not files.is_unconfirmed_copy():  # saves parsing every config
            return files.own_ids()
        return [each for each in files.own_ids() if not files.is_contested(files.here(each).config)]

    def _may_run(self) -> bool:
        return self._is_ready() and not self._stopping.is_set()

    def _updated(self, schedule: Schedule, guest_id: int) -> _Progress:
        now_s = int(self._now_s())
        progress = self._progress.get((schedule.identity, guest_id)) or _Progress(schedule, guest_id)
        if progress.due_since_s is None and runs.is_due(schedule, [progress.last_s], now_s, None):
            taken = runs.own_snapshots(schedule, self._files.find(guest_id).config)  # perhaps on another node
            if runs.is_due(schedule, list(taken.values()), now_s, None):
                progress.due_since_s = now_s
            else:
                progress.last_s = now_s
        return progress

    def _start_waiting(self) -> None:
        now_s = int(self._now_s())
        for each in sorted(self._progress.values(), key=lambda each: each.due_since_s or 0):
            if each.due_since_s is None or not self._files.is_here(each.guest_id):
                continue
            lock = self._files.settings(each.guest_id).get("lock")
            is_busy = lock or self._is_busy(each.guest_id) or each.guest_id in self.running
            if lock == "suspended":  # the disks of a hibernated VM do not change
                each.last_s, each.due_since_s = now_s, None
            elif not is_busy and len(self.running) < GUESTS_AT_ONCE:
                each.last_s, each.due_since_s = now_s, None
                self.running[each.guest_id] = asyncio.create_task(self._run(each))
            elif now_s - each.due_since_s >= LOCKED_S:
                each.failure = Message("The snapshot has waited for a lock or another task for over an hour.")

    async def _run(self, progress: _Progress) -> None:
        try:
            with because(Message("Snapshot schedule {name}", name=progress.schedule.name)):
                await self._take_and_prune(progress)
            progress.failure = ""
        except QuireError as error:
            log.warning("%s", failure_text(progress.schedule, guest_label(progress.guest_id, ""), error.message))
            progress.failure = error.message
        finally:
            del self.running[progress.guest_id]
        if self._may_run():
            self._start_waiting()

    async def _take_and_prune(self, progress: _Progress) -> None:
        if (schedule := self._current(progress)) is None:
            return
        guest_id, newest = progress.guest_id, runs.name_at(schedule, progress.last_s)
        await self._tasks.take(guest_id, newest, schedule)
        scope = _scope(schedule, guest_id)
        self._ages.observe_dated(scope, runs.own_snapshots(schedule, self._files.here(guest_id).config))

        def expired(config: GuestConfig) -> list[str]:
            current = self._current(progress)
            return runs.expired(current, config, newest, None, self._ages.shifts_s(scope)) if current else []

        def check_expired(name: str, config: GuestConfig) -> None:
            if name not in expired(config):
                raise Changed(Message("Snapshot {name} was kept, because it or its schedule has changed.", name=name))

        failures = []
        for name in expired(self._files.here(guest_id).config):
            if self._files.settings(guest_id).get("lock") or self._is_busy(guest_id):
                break  # the next run deletes the rest
            try:
                await self._tasks.delete(guest_id, name, schedule.owner, partial(check_expired, name))
            except QuireError as error:  # one damaged snapshot must not make the others pile up
                failures.append(error)
        if failures:
            raise failures[0]

    def _current(self, progress: _Progress) -> Schedule | None:
        """The schedule as it is now, if it still covers the guest. Raises Conflict for an obstacle."""
        schedule, guest_id = self._selection.schedules().valid.get(progress.schedule.name), progress.guest_id
        if schedule is None or schedule.identity != progress.schedule.identity or not schedule.enabled:
            return None
        if not self._files.is_here(guest_id) or not self._selection.guests(schedule, [guest_id]):
            return None
        if obstacle := self._selection.obstacle(schedule, guest_id):
            raise Conflict(obstacle)
        return schedule


def _scope(schedule: Schedule, guest_id: int) -> str:
    return f"snapshots/{guest_id}/{schedule.identity}"


def failure_text(schedule: Schedule, guest: str, reason: str) -> str:
    return Message(
        "Snapshot schedule {name} fails for {guest}: {reason}", name=schedule.name, guest=guest, reason=reason
    )
