"""Forecasts from schedules: the hours in which jobs keep nodes busy, and the backups that retention keeps."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from datetime import date, datetime, time, timedelta, tzinfo

from cluster.backup.calendar import CalendarEvent
from cluster.backup.retention import Dated, Retention, kept_by

DAY_S, HOUR_S = 86_400, 3600
HORIZONS_DAYS = (40, 130, 400, 1500, 3700)
EVERY_RUN_MAX = 3000  # beyond so many, one run stands for its day


@dataclass(frozen=True, slots=True)
class Work:
    """One job's part on one node, and how long a run of it is expected to take."""

    kind: str
    name: str
    node: str
    event: CalendarEvent
    lasts_s: float


@dataclass(slots=True)
class Hour:
    """`busy_s` by node; `jobs` are those at work in it, as (kind, name)."""

    busy_s: dict[str, float] = field(default_factory=lambda: defaultdict(float))
    jobs: set[tuple[str, str]] = field(default_factory=set)


def runs(event: CalendarEvent, after_s: int, until_s: int, zone: tzinfo | None) -> Iterator[int]:
    """The scheduler checks once a minute, so no job runs more often."""
    while (moment_s := event.next_after(after_s, zone)) is not None and moment_s <= until_s:
        yield moment_s
        after_s = moment_s - moment_s % 60 + 59


def busy_hours(work: Iterable[Work], first: date, days: int, zone: tzinfo | None) -> dict[tuple[date, int], Hour]:
    """By day and hour of the zone's clock. A job that is not done at its next event does not run twice at once."""
    start_s, end_s = _midnight_s(first, zone), _midnight_s(first + timedelta(days), zone)
    places = [(at.date(), at.hour) for at in (datetime.fromtimestamp(s, zone) for s in range(start_s, end_s, HOUR_S))]
    moments: dict[CalendarEvent, list[int]] = {}
    spread: dict[tuple[CalendarEvent, int], Counter[int]] = {}  # hundreds of replications have a few schedules
    hours: dict[tuple[date, int], Hour] = defaultdict(Hour)
    for one in work:
        if one.event not in moments:
            moments[one.event] = [s - start_s for s in runs(one.event, start_s - DAY_S, end_s - 1, zone)]
        if (alike := (one.event, max(1, round(one.lasts_s)))) not in spread:
            spread[alike] = _by_hour(moments[one.event], alike[1], len(places))
        for number, seconds in spread[alike].items():
            hours[places[number]].busy_s[one.node] += seconds
            hours[places[number]].jobs.add((one.kind, one.name))
    return dict(hours)


def _by_hour(starts_s: list[int], lasts_s: int, hours: int) -> Counter[int]:
    found: Counter[int] = Counter()
    done_s = -DAY_S
    for start_s in starts_s:
        begin_s, done_s = max(start_s, done_s, 0), start_s + lasts_s
        for number in range(begin_s // HOUR_S, min(hours, -(-done_s // HOUR_S))):
            if (seconds := min(done_s, (number + 1) * HOUR_S) - max(begin_s, number * HOUR_S)) > 0:
                found[number] += seconds
    return found


def left_by(event: CalendarEvent, retention: Retention, now_s: int, zone: tzinfo | None) -> list[tuple[int, str]]:
    """Simulates a job that has always run. Lists each backup with the option that keeps it, or "" if it is pruned, from
    the oldest kept one on, and for at most ten years."""
    for days in HORIZONS_DAYS:
        past = _past(event, retention, now_s - days * DAY_S, now_s, zone)
        kept = kept_by([Dated(str(one), "", one) for one in past], retention, zone)
        if len(kept) >= sum(retention.values()):
            break
    oldest_s = min(map(int, kept), default=now_s)
    return [(one, kept.get(str(one), "")) for one in past if one >= oldest_s]


def _past(event: CalendarEvent, retention: Retention, after_s: int, now_s: int, zone: tzinfo | None) -> list[int]:
    """Every run of the newest days, as far as retention tells them apart; of the days before, the first."""
    firsts: list[int] = []
    while (moment_s := event.next_after(after_s, zone)) is not None and moment_s <= now_s:
        firsts.append(moment_s)
        after_s = max(moment_s, _end_of_day_s(moment_s, zone))
    a_day = len(event.hours) * len(event.minutes)
    needed = retention.get("keep-last", 0) // a_day + retention.get("keep-hourly", 0) // len(event.hours) + 2
    fine = min(needed, max(2, EVERY_RUN_MAX // a_day))
    if not firsts[-fine:]:
        return []
    return [*firsts[:-fine], *runs(event, firsts[-fine:][0] - 1, now_s, zone)]


def _midnight_s(day: date, zone: tzinfo | None) -> int:
    return int(datetime.combine(day, time(), zone).timestamp())


def _end_of_day_s(moment_s: int, zone: tzinfo | None) -> int:
    return _midnight_s(datetime.fromtimestamp(moment_s, zone).date() + timedelta(1), zone) - 1
