"""Proxmox VE's notification matchers: their rules, and the metadata that an alert has for them. Pure."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass
from datetime import datetime
from functools import lru_cache
from itertools import accumulate, chain

from cluster.alerts import lists, patterns
from cluster.alerts.condition import Condition
from cluster.errors import wrong_field
from cluster.events import task_text
from cluster.formats.sections import Section
from cluster.message import Message

RULES = ("match-field", "match-severity", "match-calendar")
SEVERITIES = ("info", "notice", "warning", "error", "unknown")
# Proxmox VE's names for the same events, which are errors there. Any other alert's type is its kind.
TYPES = {"backup-failed": "vzdump", "replication-failed": "replication", "node-gone": "fencing"}
PATTERNS_SIZE_MAX = 4000
_DAYS = ("monday", "tuesday", "wednesday", "thursday", "friday", "saturday", "sunday")
_FIELD = re.compile(r"(exact|regex):(\w[\w.-]*)=(.*)", re.ASCII)
_TIME = r"([0-9]{1,2})(?::([0-5]?[0-9]))?"
_CALENDAR = re.compile(rf"(?:([a-z][a-z.,]*) *)?{_TIME} *- *{_TIME}")


@dataclass(frozen=True, slots=True)
class Metadata:
    severity: str  # one of SEVERITIES
    fields: Mapping[str, str]
    time: datetime  # local


Rule = Callable[[Metadata], bool]


def metadata(condition: Condition, severity: str, is_default: bool, time_s: float) -> Metadata:
    """`severity` is Quire's, and `is_default` unless the alert's rule sets it."""
    kind, about = condition.kind, condition.key.partition("/")[2]
    task = task_text.from_upid(about) if kind == "task-failed" else None
    known = "vzdump" if task and task.type == "vzdump" else TYPES.get(kind)
    fields = {"type": known or kind, "hostname": condition.node}
    if kind in ("backup-failed", "replication-failed"):
        fields["job-id"] = about.rpartition("/")[2]
    is_error = severity == "critical" or (known and is_default)
    return Metadata("error" if is_error else severity, fields, datetime.fromtimestamp(time_s))


def matches(matcher: Section, alert: Metadata) -> bool:
    """A matcher without rules matches everything, even if it is inverted. An invalid rule is false."""
    if matcher.is_on("disable"):
        return False
    rules = [_rule(key, text) for key in RULES for text in lists.items(matcher, key)]
    combine = any if matcher.properties.get("mode") == "any" else all
    return not rules or combine(rule and rule(alert) for rule in rules) != matcher.is_on("invert-match")


def fault(key: str, value: str) -> str | None:
    if all(_rule(key, text) for text in lists.unpacked(value)):
        return None
    if key == "match-severity":
        return Message("must be one of {choices}", choices=", ".join(SEVERITIES))
    if key == "match-calendar":
        return Message("must be a time range within one day, after optional weekdays, like mon..fri 9:00-17:00")
    return Message(
        "must be exact:FIELD=VALUES or regex:FIELD=PATTERN; a pattern may have about {count} characters with its "
        "repetitions written out, and no lookarounds or backreferences",
        count=patterns.SIZE_MAX,
    )


def check_total_size(changed: Section, stored: Iterable[Section]) -> None:
    """Every alert is tested against the patterns of all matchers. Raises InvalidInput."""
    if not (own := _patterns(changed)):
        return
    others = (each for each in stored if (each.kind, each.name) != (changed.kind, changed.name))
    sizes = map(patterns.size, chain(own, *map(_patterns, others)))
    if any(total > PATTERNS_SIZE_MAX for total in accumulate(sizes)):
        raise wrong_field("match-field", Message("exceeds the size limit for the patterns of all matchers"))


def _patterns(matcher: Section) -> list[str]:
    rules = map(_FIELD.fullmatch, lists.items(matcher, "match-field"))
    return [each[3] for each in rules if each and each[1] == "regex"]


@lru_cache(maxsize=1024)
def _rule(key: str, text: str) -> Rule | None:
    return {"match-field": _field, "match-severity": _severity, "match-calendar": _calendar}[key](text)


def _field(text: str) -> Rule | None:
    if not (found := _FIELD.fullmatch(text)):
        return None
    way, name, wanted = found.groups()
    if way == "exact":
        values = {each.strip() for each in wanted.split(",")}
        return lambda alert: alert.fields.get(name) in values
    if not patterns.is_supported(wanted):
        return None
    return lambda alert: name in alert.fields and patterns.is_found(wanted, alert.fields[name])


def _severity(text: str) -> Rule | None:
    wanted = {each.strip() for each in text.split(",")}
    return (lambda alert: alert.severity in wanted) if wanted <= set(SEVERITIES) else None


def _calendar(text: str) -> Rule | None:
    if not (found := _CALENDAR.fullmatch(text.strip().lower())):
        return None
    start, end = (int(found[at]) * 60 + int(found[at + 1] or 0) for at in (2, 4))
    days = _weekdays(found[1] or "mon..sun")
    if not days or not start <= end <= 24 * 60:
        return None
    return lambda alert: alert.time.weekday() in days and start <= alert.time.hour * 60 + alert.time.minute < end


def _weekdays(text: str) -> set[int]:
    """Empty if invalid. A range may pass the end of the week."""
    numbers = {name: at for at, day in enumerate(_DAYS) for name in (day, day[:3])}
    days: set[int] = set()
    for part in text.split(","):
        ends = part.split("..", 1)
        if not all(each in numbers for each in ends):
            return set()
        first, last = numbers[ends[0]], numbers[ends[-1]]
        days |= {(first + step) % 7 for step in range((last - first) % 7 + 1)}
    return days
