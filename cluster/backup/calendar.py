"""Calendar events: `[weekdays] [[year-]month-day] [time] [UTC]`, as in `mon..fri 21:00`, and when each comes next.

No clock is read, and the zone is handed in; None is the host's own, as in `datetime`. Where a clock change skips a
time, the event comes at the moment of the change; where it repeats one, the event comes the first time only. An event
of every hour is not moved and not left out: it follows the hours that pass.
"""

from __future__ import annotations

import re
from bisect import bisect_left
from collections.abc import Iterator
from dataclasses import dataclass
from datetime import UTC, date, datetime, timedelta, tzinfo
from functools import lru_cache

from cluster.errors import InvalidInput
from cluster.message import Message

LENGTH_MAX = 128
YEAR_END = 2200  # no event comes in this year or later
_DAY_S = 86_400
_EPOCH = date(1970, 1, 1)
_END_S = (date(YEAR_END, 1, 1) - _EPOCH).days * _DAY_S
_WEEKDAYS = ("monday", "tuesday", "wednesday", "thursday", "friday", "saturday", "sunday")
_WORDS = {
    "minutely": "*:*", "hourly": "*:0", "daily": "0:0", "weekly": "mon", "monthly": "*-1", "quarterly": "1/3-1",
    "semiannually": "1/6-1", "semi-annually": "1/6-1", "yearly": "1-1", "annually": "1-1",
}  # fmt: skip
_NUMBERS = re.compile(r"([0-9]+)(?:\.\.([0-9]+))?(?:/([0-9]+))?")
_EVERY = re.compile(r"\*(?:/([0-9]+))?")


@dataclass(frozen=True, slots=True)
class CalendarEvent:
    """Each field has the values that match, in rising order; Monday is 0."""

    weekdays: tuple[int, ...]
    years: tuple[int, ...]
    months: tuple[int, ...]
    days: tuple[int, ...]
    hours: tuple[int, ...]
    minutes: tuple[int, ...]
    seconds: tuple[int, ...]
    in_utc: bool

    def next_after(self, after_s: int, zone: tzinfo | None) -> int | None:
        """The first moment strictly later than `after_s`; None if there is none."""
        zone = UTC if self.in_utc else zone
        hourly = len(self.hours) == 24
        offset_s = _offset_s(after_s, zone) if after_s < _END_S else 0
        while (wall_s := self._first_from(after_s + offset_s + 1)) is not None:
            moment_s = wall_s - offset_s
            reach_s = min(moment_s, after_s + _DAY_S)  # no zone changes twice in a day
            if (new_s := _offset_s(reach_s, zone)) != offset_s:
                change_s = _change_s(after_s, reach_s, new_s, zone)
                if wall_s < change_s + new_s and not hourly:
                    return change_s
                after_s, offset_s = change_s - 1, new_s
            elif reach_s < moment_s:
                after_s = max(reach_s, moment_s - 2 * _DAY_S)
                offset_s = _offset_s(after_s, zone)
            elif datetime.fromtimestamp(moment_s, zone).fold and not hourly:
                after_s = moment_s
            else:
                return moment_s
        return None

    def moments_after(self, after_s: int, zone: tzinfo | None) -> Iterator[int]:
        """One after another; the caller says when it has enough."""
        moment_s = self.next_after(after_s, zone)
        while moment_s is not None:
            yield moment_s
            moment_s = self.next_after(moment_s, zone)

    def _first_from(self, wall_s: int) -> int | None:
        """The first match on a clock that never changes, from this reading of it on."""
        if wall_s >= _END_S:
            return None
        today = _EPOCH + timedelta(days=wall_s // _DAY_S)
        for day in self._days_from(today):
            if (time_s := self._time_from(wall_s % _DAY_S if day == today else 0)) is not None:
                return (day - _EPOCH).days * _DAY_S + time_s
        return None

    def _days_from(self, first: date) -> Iterator[date]:
        for year in _from(self.years, first.year):
            for month in _from(self.months, first.month if year == first.year else 0):
                start = date(year, month, 1)
                for number in _from(self.days, first.day if (year, month) == (first.year, first.month) else 1):
                    day = start + timedelta(days=number - 1)
                    if day.month == month and day.weekday() in self.weekdays:
                        yield day

    def _time_from(self, time_s: int) -> int | None:
        first = (time_s // 3600, time_s // 60 % 60)
        for hour in _from(self.hours, first[0]):
            for minute in _from(self.minutes, first[1] if hour == first[0] else 0):
                for second in _from(self.seconds, time_s % 60 if (hour, minute) == first else 0):
                    return hour * 3600 + minute * 60 + second
        return None


@lru_cache(maxsize=256)
def read_event(text: str) -> CalendarEvent:
    """Raises InvalidInput, for the field `schedule`."""
    if len(text) > LENGTH_MAX:
        raise _refusal(Message("A schedule has at most {length_max} characters.", length_max=LENGTH_MAX))
    parts = text.lower().split()
    if in_utc := parts[-1:] == ["utc"]:
        parts.pop()
    if not parts:
        raise _refusal(Message("A schedule needs a weekday, a date or a time, as in mon..fri 21:00."))
    if len(parts) == 1:
        parts = _WORDS.get(parts[0], parts[0]).split()
    weekdays = _weekdays(parts.pop(0)) if parts[0][0].isalpha() else tuple(range(7))
    day = parts.pop(0).split("-") if parts and "-" in parts[0] else ["*", "*"]
    time = parts.pop(0).split(":") if parts else ["0", "0"]
    if parts or len(day) > 3 or len(time) > 3:
        raise _refusal(Message("A schedule is weekdays, a date and a time, in this order, as in sat *-1..7 15:00."))
    year, month, number = ["*", *day][-3:]
    hour, minute, second = ["*", time[0], "0"] if len(time) == 1 else [*time, "0"][:3]
    return CalendarEvent(
        weekdays,
        _values(year, 0, YEAR_END),
        _values(month, 1, 13),
        _values(number, 1, 32),
        _values(hour, 0, 24),
        _values(minute, 0, 60),
        _values(second, 0, 60),
        in_utc,
    )


def _weekdays(text: str) -> tuple[int, ...]:
    found: set[int] = set()
    for part in text.split(","):
        first, is_range, last = part.partition("..")
        start = _weekday(first)
        length = (_weekday(last) - start) % 7 + 1 if is_range else 1
        found |= {(start + step) % 7 for step in range(length)}
    return tuple(sorted(found))


def _weekday(name: str) -> int:
    for number, full in enumerate(_WEEKDAYS):
        if name in (full, full[:3]):
            return number
    raise _refusal(Message("'{name}' is not a weekday. Use mon, tue, wed, thu, fri, sat or sun.", name=name))


def _values(text: str, first: int, end: int) -> tuple[int, ...]:
    """A month or day 0 may be written, as where a step begins, and never comes."""
    wrong = _refusal(
        Message(
            "'{text}' does not fit here: this part of a schedule goes from {first} to {end}.",
            text=text,
            first=first,
            end=end - 1,
        )
    )
    if every := _EVERY.fullmatch(text):
        if (step := int(every[1] or 1)) not in range(1, end):
            raise wrong
        return tuple(range(first, end, step))
    found: set[int] = set()
    for part in text.split(","):
        numbers = _NUMBERS.fullmatch(part)
        if numbers is None or any(int(one or 0) >= end for one in numbers.groups()):
            raise wrong
        start, step = int(numbers[1]), int(numbers[3] or 1)
        last = int(numbers[2]) if numbers[2] else end - 1 if numbers[3] else start
        if start > last:
            raise _refusal(Message("The range {part} ends before it begins.", part=part))
        found |= set(range(start, last + 1, step)) if step else {start}
    return tuple(sorted(one for one in found if one >= first))


def _refusal(sentence: str) -> InvalidInput:
    return InvalidInput(sentence, fields={"schedule": sentence})


def _from(values: tuple[int, ...], least: int) -> tuple[int, ...]:
    return values[bisect_left(values, least) :]


def _offset_s(moment_s: int, zone: tzinfo | None) -> int:
    return int(datetime.fromtimestamp(moment_s, zone).replace(tzinfo=UTC).timestamp()) - moment_s


def _change_s(after_s: int, reach_s: int, new_s: int, zone: tzinfo | None) -> int:
    """The first second that has the new offset."""
    seconds = range(after_s + 1, reach_s + 1)
    return seconds[bisect_left(seconds, True, key=lambda one: _offset_s(one, zone) == new_s)]
