"""Retries, with backoff, a notification that reached only some targets. Pure.

`dispatch.py` retries one that reached none.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, replace

from cluster.alerts.dispatch import TRIES_MAX, Mark, backoff_s
from cluster.alerts.notification import Notification
from cluster.formats.sections import Section

RETRIED_MAX = 50


@dataclass(frozen=True, slots=True)
class Retry:
    """`targets` are the remaining ones; an SMTP target lists only its refused recipients."""

    notification: Notification
    targets: tuple[Section, ...]
    tries: int = 0
    not_before_s: float = 0.0


class Retries:
    def __init__(self) -> None:
        self._kept: list[Retry] = []

    def add(self, one: Retry, now_s: float) -> bool:
        """Notes a failed attempt. Returns whether another one follows."""
        tries = one.tries + 1
        if tries >= TRIES_MAX or len(self._kept) >= RETRIED_MAX:
            return False
        self._kept.append(replace(one, tries=tries, not_before_s=now_s + backoff_s(tries)))
        return True

    def due(self, now_s: float, marks: Mapping[str, Mark]) -> list[Retry]:
        """The retries that are due. Drops those whose alerts have changed since."""
        self._kept = [one for one in self._kept if _is_current(one.notification, marks)]
        due = [one for one in self._kept if one.not_before_s <= now_s]
        self._kept = [one for one in self._kept if one.not_before_s > now_s]
        return due


def _is_current(notification: Notification, marks: Mapping[str, Mark]) -> bool:
    known = ((send.word, marks.get(send.condition.key)) for send in notification.sends)
    return any(mark is not None and mark.word == word for word, mark in known)
