"""A value for every guest that is computed again only when that guest's config has changed."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Generic, TypeVar

from cluster.replica.guests import Guest
from cluster.replica.tree import Tree

T = TypeVar("T")


class GuestIndex(Generic[T]):
    """Call it to get the values in ID order, without the guests for which `compute` returns None.

    `compute` must depend only on the guest's config, node and type. A result is never modified, so a caller may keep it
    across an await. It is the same object for as long as no value changes.
    """

    def __init__(self, tree: Callable[[], Tree], compute: Callable[[int], T | None]) -> None:
        self._tree, self._compute = tree, compute
        self._seen: dict[int, Guest] = {}
        self._values: dict[int, T] = {}

    def __call__(self) -> Mapping[int, T]:
        guests = self._tree().guests
        written = self._written(guests)
        if written or len(self._seen) != len(guests):
            updates = {guest_id: self._compute(guest_id) for guest_id in written}
            self._seen |= written
            if len(self._seen) != len(guests):
                for guest_id in self._seen.keys() - guests.keys():
                    del self._seen[guest_id]
                    updates[guest_id] = None
            self._update({key: value for key, value in updates.items() if value != self._values.get(key)})
        return self._values

    def _written(self, guests: dict[int, Guest]) -> dict[int, Guest]:
        """Each write appends a new `Guest` to the tree's dict, so everything before a known one is known too."""
        written = {}
        for guest_id, guest in reversed(guests.items()):
            if self._seen.get(guest_id) is guest:
                break
            written[guest_id] = guest
        return written

    def _update(self, updates: Mapping[int, T | None]) -> None:
        if not updates:
            return
        values, is_sorted = self._values.copy(), True
        for guest_id, value in sorted(updates.items()):
            if value is None:
                del values[guest_id]
                continue
            if guest_id not in values and guest_id < next(reversed(values), 0):
                is_sorted = False
            values[guest_id] = value
        self._values = values if is_sorted else dict(sorted(values.items()))
