"""What schedules will bring: busy hours, and what retention leaves."""

from datetime import UTC, date, datetime

import pytest

from cluster.backup.calendar import read_event
from cluster.backup.forecast import Work, busy_hours, left_by, runs
from cluster.backup.retention import Dated, kept_by, read_retention

NOW_S = int(datetime(2026, 3, 4, 12, tzinfo=UTC).timestamp())
TODAY = date(2026, 3, 4)


def test_a_run_is_spread_over_its_hours_and_jobs_of_one_node_add_up() -> None:
    work = [
        Work("vzdump", "late", "alpha", read_event("23:30"), 3600),
        Work("replication", "100-0", "alpha", read_event("0:*/15"), 10),
    ]
    hours = busy_hours(work, TODAY, 1, UTC)
    assert {hour: dict(told.busy_s) for (_day, hour), told in hours.items()} == {
        0: {"alpha": 1840},
        23: {"alpha": 1800},
    }


def test_a_job_that_outlasts_its_interval_fills_an_hour_once() -> None:
    hours = busy_hours([Work("vzdump", "often", "alpha", read_event("*:*:*"), 600)], TODAY, 1, UTC)
    assert {told.busy_s["alpha"] for told in hours.values()} == {3600}


@pytest.mark.parametrize(
    ("schedule", "keep"),
    [("21:00", "keep-daily=7,keep-weekly=4,keep-monthly=6"), ("*/2:00", "keep-last=30,keep-hourly=20,keep-daily=3"),
     ("monthly", "keep-last=12")],
)  # fmt: skip
def test_the_preview_keeps_the_days_that_pruning_every_run_would(schedule: str, keep: str) -> None:
    event, retention = read_event(schedule), read_retention(keep)
    every = [Dated(str(one), "", one) for one in runs(event, NOW_S - 400 * 86_400, NOW_S, UTC)]
    foreseen = sorted((one // 86_400, by) for one, by in left_by(event, retention, NOW_S, UTC) if by)
    assert foreseen == sorted((int(name) // 86_400, by) for name, by in kept_by(every, retention, UTC).items())


def test_a_schedule_that_never_came_leaves_nothing() -> None:
    assert left_by(read_event("02-30"), {"keep-last": 3}, NOW_S, UTC) == []


def test_runs_include_the_end_and_are_at_least_a_minute_apart():
    assert list(runs(read_event("*:*:0,30"), 0, 120, UTC)) == [30, 60, 120]


def test_the_preview_lists_pruned_backups_back_to_the_oldest_kept_one():
    found = left_by(read_event("12:00"), {"keep-daily": 1, "keep-weekly": 1}, NOW_S, UTC)  # on a Wednesday
    assert found == [(NOW_S - (3 - at) * 86_400, by) for at, by in enumerate(["keep-weekly", "", "", "keep-daily"])]
