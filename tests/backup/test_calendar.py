"""Calendar events: what is read, what is refused, and what a clock change does to them."""

from datetime import UTC, datetime
from itertools import islice
from zoneinfo import ZoneInfo

import pytest

from cluster.backup.calendar import read_event
from cluster.errors import InvalidInput

VIENNA = ZoneInfo("Europe/Vienna")


def coming(schedule: str, after: str, count: int = 3, zone=VIENNA) -> list[str]:
    moments = read_event(schedule).moments_after(int(datetime.fromisoformat(after).timestamp()), zone)
    return [datetime.fromtimestamp(one, zone).strftime("%m-%d %H:%M%z")[:-2] for one in islice(moments, count)]


@pytest.mark.parametrize(
    ("schedule", "expected"),
    [
        ("22", ["01-01 00:22+01", "01-01 01:22+01", "01-01 02:22+01"]),
        ("2,22:30", ["01-01 02:30+01", "01-01 22:30+01", "01-02 02:30+01"]),
        ("sat *-1..7 15:00", ["01-03 15:00+01", "02-07 15:00+01", "03-07 15:00+01"]),
        ("Fri..MON", ["01-02 00:00+01", "01-03 00:00+01", "01-04 00:00+01"]),
        ("2026-7..9-2/28", ["07-02 00:00+02", "07-30 00:00+02", "08-02 00:00+02"]),
        ("*-31", ["01-31 00:00+01", "03-31 00:00+02", "05-31 00:00+02"]),
        ("weekly UTC", ["01-05 01:00+01", "01-12 01:00+01", "01-19 01:00+01"]),
        ("semi-annually", ["07-01 00:00+02", "01-01 00:00+01", "07-01 00:00+02"]),
        ("5/0:0", ["01-01 05:00+01", "01-02 05:00+01", "01-03 05:00+01"]),
        ("2026-01-02", ["01-02 00:00+01"]),
        ("02-30", []),
    ],
)
def test_an_event_comes_when_all_its_parts_match(schedule: str, expected: list[str]) -> None:
    assert coming(schedule, "2026-01-01T00:00+01:00") == expected


@pytest.mark.parametrize(
    "schedule",
    ["", "UTC", "24:00", "5..3", "*/60", "*/0", "1/60", "mo", "mon..", "13-01", "1:2:3:4", "21:00 mon", "*-*~1",
     "daily 3:00", "1,,2", "٣", "21:00 Europe/Vienna", "1," * 64 + "1"],
)  # fmt: skip
def test_what_is_no_event_is_refused_for_its_field(schedule: str) -> None:
    with pytest.raises(InvalidInput) as refused:
        read_event(schedule)
    assert list(refused.value.fields) == ["schedule"]


def test_a_time_that_the_clock_skips_comes_once_at_the_change() -> None:
    assert coming("2:15,45", "2026-03-28T12:00+01:00") == ["03-29 03:00+02", "03-30 02:15+02", "03-30 02:45+02"]
    assert coming("2:30", "2026-03-29T01:59:59+01:00", 1) == ["03-29 03:00+02"]
    assert coming("03-29 2:30", "2026-01-01T00:00+01:00", 1) == ["03-29 03:00+02"]


def test_a_time_that_the_clock_repeats_comes_the_first_time_only() -> None:
    assert coming("2:30", "2026-10-24T12:00+02:00", 2) == ["10-25 02:30+02", "10-26 02:30+01"]
    assert coming("2:30", "2026-10-25T02:10+01:00", 1) == ["10-26 02:30+01"]


def test_an_event_of_every_hour_follows_the_hours_that_pass() -> None:
    assert coming("30", "2026-10-25T02:00+02:00") == ["10-25 02:30+02", "10-25 02:30+01", "10-25 03:30+01"]
    assert coming("30", "2026-03-29T01:00+01:00") == ["03-29 01:30+01", "03-29 03:30+02", "03-29 04:30+02"]


def test_a_midnight_that_does_not_exist_loses_no_day() -> None:
    found = coming("daily", "2026-09-05T12:00-04:00", 2, ZoneInfo("America/Santiago"))
    assert found == ["09-06 01:00-03", "09-07 00:00-03"]


def test_nothing_comes_after_the_end_of_the_calendar() -> None:
    assert read_event("*").next_after(2**62, UTC) is None


def test_a_weekday_range_includes_both_ends_and_wraps_past_sunday():
    week = ["mon", "tue", "wed", "thu", "fri", "sat", "sun"] * 2
    for first in range(7):
        for length in range(1, 8):
            names = week[first : first + length]
            moments = islice(read_event(f"{names[0]}..{names[-1]}").moments_after(0, UTC), 2 * length)
            assert sorted(f"{datetime.fromtimestamp(each, UTC):%a}".lower() for each in moments) == sorted(2 * names)
    assert read_event("Saturday..Monday,wednesday") == read_event("mon,wed,sat,sun")


def test_each_shorthand_means_what_it_does_in_systemd():
    for short, full in {
        "minutely": "*-*-* *:*:00", "hourly": "*-*-* *:00:00", "daily": "*-*-* 00:00:00",
        "weekly": "Mon *-*-* 00:00:00", "monthly": "*-*-01 00:00:00", "quarterly": "*-01,04,07,10-01 00:00:00",
        "semiannually": "*-01,07-01 00:00:00", "yearly": "*-01-01 00:00:00", "annually": "*-01-01 00:00:00",
        "7..9:5/27": "7,8,9:5,32,59", "*-*/15": "*-1,16,31", "1..9/4:0": "1,5,9:0",
    }.items():  # fmt: skip
        assert read_event(short) == read_event(full), short
    assert list(islice(read_event("23:59:10,59").moments_after(86_350, UTC), 2)) == [86_399, 172_750]
