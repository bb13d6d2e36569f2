"""Which backups retention keeps, and how its options are written."""

from datetime import UTC, datetime
from zoneinfo import ZoneInfo

import pytest

from cluster.backup.retention import Dated, kept_by, marks, read_retention
from cluster.errors import InvalidInput


def of(*times: str, group: str | None = "qemu/101", protected: bool = False) -> list[Dated]:
    return [Dated(one, group, int(datetime.fromisoformat(f"{one}Z").timestamp()), protected) for one in times]


def test_a_period_that_has_a_kept_backup_is_not_counted_again() -> None:
    backups = of("2026-01-14T21:00", "2026-01-13T21:00", "2026-01-11T21:00", "2026-01-10T21:00")
    kept = kept_by(backups, read_retention("keep-daily=1,keep-weekly=1"), UTC)
    assert kept == {"2026-01-14T21:00": "keep-daily", "2026-01-11T21:00": "keep-weekly"}


@pytest.mark.parametrize(
    ("option", "period"),
    [("hourly", "%F %H"), ("daily", "%F"), ("weekly", "%G %V"), ("monthly", "%Y %m"), ("yearly", "%Y")],
)
def test_the_newest_backup_of_every_period_is_kept(option: str, period: str) -> None:
    days = ("01-01", "01-02", "01-14", "02-14", "12-31")
    times = [
        f"{year}-{day}T{time}" for year in (2024, 2025, 2026) for day in days for time in ("03:00", "03:30", "21:00")
    ]
    newest = {datetime.fromisoformat(time).strftime(period): time for time in times}
    assert set(kept_by(of(*times), {f"keep-{option}": len(times)}, UTC)) == set(newest.values())


def test_days_are_those_of_the_zone() -> None:
    backups = of("2026-01-14T23:30", "2026-01-14T22:30")
    assert len(kept_by(backups, {"keep-daily": 5}, UTC)) == 1
    assert len(kept_by(backups, {"keep-daily": 5}, ZoneInfo("Europe/Vienna"))) == 2


def test_both_backups_of_an_hour_that_the_clock_repeats_count_as_the_last() -> None:
    backups = of("2026-10-25T00:30", "2026-10-25T01:30")
    assert len(kept_by(backups, {"keep-last": 2}, ZoneInfo("Europe/Vienna"))) == 2


def test_protected_and_renamed_backups_stay_and_do_not_count_nor_do_those_of_another_guest() -> None:
    backups = [
        *of("2026-01-05T00:00", protected=True), *of("2026-01-04T00:00", group=None),
        *of("2026-01-03T00:00", group="lxc/101"), *of("2026-01-02T00:00", "2026-01-01T00:00"),
    ]  # fmt: skip
    assert list(marks(backups, {"keep-last": 1}, UTC).values()) == ["protected", "renamed", "keep", "keep", "remove"]


@pytest.mark.parametrize("text", ["", "keep-all=1", "keep-last=0,keep-daily=0", "keep-all=0"])
def test_without_a_count_everything_is_kept(text: str) -> None:
    assert read_retention(text) == {}
    assert set(marks(of("2026-01-02T00:00", "2026-01-01T00:00"), read_retention(text), UTC).values()) == {"keep"}


@pytest.mark.parametrize("text", ["3", "keep-often=1", "keep-last=-1", "keep-all=1,keep-last=2", "keep-all=x"])
def test_what_is_no_retention_is_refused_for_its_field(text: str) -> None:
    with pytest.raises(InvalidInput) as refused:
        read_retention(text)
    assert list(refused.value.fields) == ["prune-backups"]


def test_a_backup_from_the_future_is_kept_and_not_counted():
    backups = [Dated("old", "a", 10), Dated("new", "a", 20), Dated("ahead", "a", 1061)]
    assert marks(backups, {"keep-last": 1}, UTC, 1000) == {"old": "remove", "new": "keep", "ahead": "keep"}
    assert marks(backups, {"keep-last": 1}, UTC, 1001) == {"old": "remove", "new": "remove", "ahead": "keep"}


def test_after_a_clock_correction_the_newest_by_either_date_is_kept():
    backups = [Dated("old", "a", 100), Dated("written", "a", 300), Dated("corrected", "a", 200, shift_s=150)]
    assert marks(backups, {"keep-last": 1}, UTC) == {"old": "remove", "written": "keep", "corrected": "keep"}


def test_the_options_apply_from_the_shortest_period_to_the_longest():
    backups = of(
        "2026-03-18T12:30",
        "2026-03-18T12:10",
        "2026-03-18T11:00",
        "2026-03-18T10:00",
        "2026-03-17T10:00",
        "2026-03-16T10:00",
        "2026-03-15T10:00",
        "2026-03-01T10:00",
        "2026-02-28T10:00",
        "2026-01-01T10:00",
        "2025-12-01T10:00",
        "2024-12-01T10:00",
    )
    options = [f"keep-{each}" for each in ("last", "hourly", "daily", "weekly", "monthly", "yearly")]
    kept = kept_by(backups, dict.fromkeys(reversed(options), 1), UTC)
    assert [kept.get(each.name) for each in backups] == [each for option in options for each in (option, None)]
