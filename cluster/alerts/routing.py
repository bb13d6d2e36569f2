"""Selects the notification targets of an alert by its severity, and by the tags and the pool of its guest. Pure."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterable
from dataclasses import dataclass

from cluster.alerts.condition import Condition
from cluster.alerts.conditions import SEVERITIES
from cluster.alerts.dispatch import Send
from cluster.alerts.notification import Notification, grouped
from cluster.alerts.settings import Settings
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


def routed(
    due: Iterable[Send], settings: Settings, subject_of: Callable[[Condition], Subject]
) -> list[tuple[Notification, tuple[Section, ...]]]:
    """Alerts share a notification only if they have the same targets, so that none receives another's alerts."""
    targets, by_route = settings.targets, defaultdict[tuple[int, ...], list[Send]](list)
    for send in due:
        severity, subject = settings.severity(send.condition.kind), subject_of(send.condition)
        by_route[tuple(at for at, each in enumerate(targets) if matches(each, severity, subject))].append(send)
    return [(each, tuple(targets[at] for at in route)) for route, sends in by_route.items() for each in grouped(sends)]
