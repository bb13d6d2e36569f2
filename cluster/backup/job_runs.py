"""Decides when a job is due on a node, from that node's record of its runs."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, replace
from datetime import tzinfo

from cluster.backup.job_file import Job

SET_BACK_S = 3600  # a clock that is further behind the last run than this was wrong then


@dataclass(frozen=True, slots=True)
class Turn:
    """The job is due at its first event after `last_s`; `schedule` is the one it had then, empty while disabled."""

    last_s: int
    schedule: str


@dataclass(frozen=True, slots=True)
class Outcome:
    """Of a job's last run on one node. `status` is its task's."""

    upid: str
    start_s: int
    end_s: int
    status: str

    @property
    def failed(self) -> bool:
        return self.status != "OK" and not self.status.startswith("WARNINGS")


def at_start(turns: Mapping[str, Turn], jobs: Iterable[Job], now_s: int) -> dict[str, Turn]:
    """Runs missed while the node was off are repeated only with `repeat-missed`."""
    repeated = {job.key for job in jobs if job.is_on("repeat-missed")}
    return {key: turn if key in repeated else replace(turn, last_s=now_s) for key, turn in turns.items()}


def followed(turns: Mapping[str, Turn], jobs: Iterable[Job], looked_s: int) -> dict[str, Turn]:
    """A turn for each current job. One that is new or changed counts as last run at `looked_s`, so it repeats no
    earlier event and misses no later one."""
    found = {}
    for job in jobs:
        turn, fresh = turns.get(job.key), Turn(looked_s, job.schedule if job.enabled else "")
        holds = turn is not None and turn.schedule == fresh.schedule and turn.last_s <= looked_s + SET_BACK_S
        found[job.key] = turn if turn is not None and holds else fresh
    return found


def is_due(job: Job, turn: Turn, now_s: int, zone: tzinfo | None) -> bool:
    next_s = next_run_s(job, turn.last_s, zone)
    return job.enabled and next_s is not None and next_s <= now_s


def next_run_s(job: Job, after_s: int, zone: tzinfo | None) -> int | None:
    event = job.event
    return event.next_after(after_s, zone) if event is not None else None
