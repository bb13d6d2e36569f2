"""Retention: which backups `prune-backups` keeps, and by which of its options. Nothing is removed here.

The zone is handed in; None is the host's own, as in `datetime`.
"""

from __future__ import annotations

import math
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, replace
from datetime import datetime, tzinfo
from typing import Literal

from cluster.errors import InvalidInput
from cluster.formats.key_values import read_property_string
from cluster.formats.sections import is_true
from cluster.message import Message

Mark = Literal["keep", "remove", "protected", "renamed"]

# In the order in which they are applied, each with what two backups of one period have in common.
_PERIODS: Mapping[str, Callable[[datetime], object]] = {
    "keep-last": lambda at: at.timestamp(),
    "keep-hourly": lambda at: (at.date(), at.hour),
    "keep-daily": lambda at: at.date(),
    "keep-weekly": lambda at: at.isocalendar()[:2],
    "keep-monthly": lambda at: (at.year, at.month),
    "keep-yearly": lambda at: at.year,
}
OPTIONS = tuple(_PERIODS)
KEEP_ALL = "keep-all"
CLOCK_SKEW_S = 60  # a smaller error of the clock is ignored
_TRUTHS = ("0", "1", "yes", "no", "on", "off", "true", "false")

Retention = Mapping[str, int]
"""Those of OPTIONS that are above 0. Empty: everything is kept."""


@dataclass(frozen=True, slots=True)
class Dated:
    """A backup as retention sees it. `group` is the same for the backups of one guest, as `qemu/101`; None for a file
    whose name is not of the standard form. `ctime` is the time in its name, and `shift_s` how far the clock was set
    since then."""

    name: str
    group: str | None
    ctime: int
    protected: bool = False
    shift_s: int = 0
    damaged: bool = False


def read_retention(text: str) -> Retention:
    """`keep-last=3,keep-daily=7`. Raises InvalidInput, for the field `prune-backups`."""
    try:
        written = read_property_string(text) if text.strip() else {}
    except ValueError:
        raise _refusal("Retention must be like keep-last=3,keep-daily=7.") from None
    keeps_all = written.pop(KEEP_ALL, "0").lower()
    if keeps_all not in _TRUTHS:
        raise _refusal("keep-all must be 0 or 1.")
    for option, count in written.items():
        if option not in OPTIONS:
            raise _refusal(f"Retention has no option {option}.")
        if not (count.isascii() and count.isdigit() and len(count) < 10):
            raise _refusal(Message("{option} must be a whole number of at least 0.", option=option))
    retention = {option: int(written[option]) for option in OPTIONS if int(written.get(option, 0))}
    if retention and is_true(keeps_all):
        raise _refusal("keep-all cannot be combined with another option.")
    return retention


def marks(
    backups: Iterable[Dated], retention: Retention, zone: tzinfo | None, now_s: float = math.inf
) -> dict[str, Mark]:
    """By name, what becomes of each."""
    backups = list(backups)
    kept = survivors(backups, retention, zone, now_s)

    def mark(backup: Dated) -> Mark:
        if backup.protected:
            return "protected"
        return "renamed" if backup.group is None else "keep" if backup.name in kept else "remove"

    return {backup.name: mark(backup) for backup in backups}


def survivors(backups: list[Dated], retention: Retention, zone: tzinfo | None, now_s: float) -> set[str]:
    """The names that the retention keeps by their written dates or by their corrected dates: either may be the wrong
    ones. A date in the future is neither counted nor removed.

    A damaged backup displaces no whole one. It stays as long as it would if it were whole, because it may have the
    only recent copy of some data, or still be arriving."""
    latest_s, kept = now_s + CLOCK_SKEW_S, set[str]()
    corrected = [replace(each, ctime=max(each.ctime + each.shift_s, 0)) for each in backups]
    for dated in (backups, corrected):
        kept |= {each.name for each in dated if each.ctime > latest_s}
        past = [each for each in dated if each.ctime <= latest_s]
        kept |= kept_by([each for each in past if not each.damaged], retention, zone).keys()
        if damaged := {each.name for each in past if each.damaged}:
            kept |= damaged & kept_by(past, retention, zone).keys()
    return kept


def kept_by(backups: Iterable[Dated], retention: Retention, zone: tzinfo | None) -> dict[str, str]:
    """The names of those that are kept, each with the option that keeps it. Protected and renamed ones do not count."""
    groups: dict[str, list[Dated]] = {}
    for backup in sorted(backups, key=lambda one: one.ctime, reverse=True):
        if backup.group is not None and not backup.protected:
            groups.setdefault(backup.group, []).append(backup)
    if not any(retention.values()):
        return {backup.name: KEEP_ALL for group in groups.values() for backup in group}
    return {name: option for group in groups.values() for name, option in _kept(group, retention, zone).items()}


def _kept(newest_first: list[Dated], retention: Retention, zone: tzinfo | None) -> dict[str, str]:
    times = {backup.name: datetime.fromtimestamp(backup.ctime, zone) for backup in newest_first}
    kept: dict[str, str] = {}
    removed: set[str] = set()
    for option, period_of in _PERIODS.items():
        if not (count := retention.get(option, 0)):
            continue
        covered = {period_of(times[name]) for name in kept}
        taken: set[object] = set()
        for name, at in times.items():
            if name in kept or name in removed or (period := period_of(at)) in covered:
                continue
            if period in taken:
                removed.add(name)
            elif len(taken) < count:
                taken.add(period)
                kept[name] = option
            else:
                break
    return kept


def _refusal(sentence: str) -> InvalidInput:
    return InvalidInput(sentence, fields={"prune-backups": sentence})
