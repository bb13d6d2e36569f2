"""When a job runs next. No clock is read."""

from __future__ import annotations

from datetime import tzinfo

from cluster.backup.calendar import read_event
from cluster.backup.retention import CLOCK_SKEW_S
from cluster.errors import InvalidInput
from cluster.replication.jobs import Job
from cluster.replication.records import Outcome

RETRIES_S = (300, 600, 900, 1800)  # after so many failures in a row; the last holds from then on


def next_run_s(job: Job, last: Outcome, now_s: float, *, is_whole: bool, zone: tzinfo | None = None) -> int | None:
    """None for never; a time in the past for now. `is_whole`: the target has a copy of every disk that is wanted."""
    if not job.is_active:
        return None
    if last.began_s + last.duration_s > now_s + CLOCK_SKEW_S:
        return 0  # the clock was set back, or the last run was on a node whose clock is ahead
    if last.failures:
        return last.began_s + int(last.duration_s) + RETRIES_S[min(last.failures, len(RETRIES_S)) - 1]
    if not last.began_s or not is_whole:
        return 0
    try:
        return read_event(job.schedule).next_after(last.began_s, zone)
    except InvalidInput:
        return 0  # the run fails, and says why
