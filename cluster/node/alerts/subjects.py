"""Looks up the name, the pool and the tags of an alert's guest."""

from __future__ import annotations

import re
from collections.abc import Container, Iterable

from cluster.alerts.condition import Condition
from cluster.alerts.routing import Subject
from cluster.node.access.guest_pools import pool_of
from cluster.node.guests.config.files import GuestFiles


class Subjects:
    """Remembers them from the start of each alert, so that its resolution reaches the same targets, even if the guest
    was retagged or deleted."""

    def __init__(self, files: GuestFiles) -> None:
        self._files = files
        self._known: dict[str, Subject] = {}

    def follow(self, current: Iterable[Condition], unresolved: Container[str]) -> None:
        self._known = {key: each for key, each in self._known.items() if key in unresolved}
        self._known |= {each.key: self.of(each) for each in current}

    def of(self, condition: Condition) -> Subject:
        if condition.key in self._known and not condition.example:
            return self._known[condition.key]
        guest_id = condition.guest or condition.example
        if not guest_id or (kind := self._files.kind(guest_id)) is None:
            return Subject()
        values = self._files.settings(guest_id)
        name, tags = values.get(kind.name_key, ""), re.findall(r"[^,;\s]+", values.get("tags", "").lower())
        return Subject(name, pool_of(self._files.read, guest_id), frozenset(tags)) if condition.guest else Subject(name)
