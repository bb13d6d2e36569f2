"""Selects the notification targets of an alert: by its severity, its guest's tags and pool, and matchers. Pure."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from dataclasses import dataclass

from cluster.alerts import matchers
from cluster.alerts.condition import Condition
from cluster.alerts.conditions import SEVERITIES
from cluster.alerts.dispatch import Send
from cluster.alerts.notification import Notification, grouped
from cluster.alerts.settings import MATCHER, Settings
from cluster.formats.sections import Section


@dataclass(frozen=True, slots=True)
class Subject:
    """The guest of an alert. Empty for an alert about anything else."""

    name: str = ""
    pool: str = ""
    tags: frozenset[str] = frozenset()  # in lower case


def matches(target: Section, severity: str, subject: Subject) -> bool:
    """With tags or pools, the guest needs any one of them. A pool includes the pools nested in it."""
    minimum = target.properties.get("min-severity", "")
    if target.is_on("disable") or (minimum in SEVERITIES and SEVERITIES.index(severity) < SEVERITIES.index(minimum)):
        return False
    tags, pools = target.listed("tag"), target.listed("pool")
    has_tag = any(tag.lower() in subject.tags for tag in tags)
    return not (tags or pools) or has_tag or any(f"{subject.pool}/".startswith(f"{pool}/") for pool in pools)


def targets_of(condition: Condition, subject: Subject, settings: Settings, time_s: float) -> tuple[Section, ...]:
    """A target that any matcher names, or that has `matchers-only`, also needs one of them to match."""
    severity, metadata = settings.severity(condition.kind), settings.metadata(condition, time_s)
    selected: dict[str, bool] = {}
    for matcher in (each for each in settings.sections if each.kind == MATCHER):
        is_match = matchers.matches(matcher, metadata)
        selected |= {name: is_match or selected.get(name, False) for name in matcher.listed("target")}
    return tuple(
        target
        for target in settings.targets
        if selected.get(target.name, not target.is_on("matchers-only")) and matches(target, severity, subject)
    )


def routed(
    due: Iterable[Send], settings: Settings, subject_of: Callable[[Condition], Subject], now_s: float
) -> list[tuple[Notification, tuple[Section, ...]]]:
    """Alerts share a notification only if they have the same targets, so that none receives another's alerts.

    A resolution is matched with the time of its alert's notification, so that it reaches the same targets."""
    routes: dict[tuple[int, ...], tuple[tuple[Section, ...], list[Send]]] = {}
    for send in due:
        time_s = now_s if send.word == "raised" else send.since_s
        targets = targets_of(send.condition, subject_of(send.condition), settings, time_s)
        routes.setdefault(tuple(map(id, targets)), (targets, []))[1].append(send)
    return [(each, targets) for targets, sends in routes.values() for each in grouped(sends)]
