"""The ID of a new guest: the lowest free one that was not handed out recently. Pure.

Clients request the next free ID and use it a moment later, so two of them must not get the same one. A reservation only
keeps an ID from being handed out again; any client may still create a guest with it.
"""

from __future__ import annotations

import re
from collections.abc import Container, Iterator, Set
from itertools import chain, takewhile

from cluster.errors import NotFound
from cluster.formats.key_values import read_key_values
from cluster.message import Message

DEFAULT = range(100, 1_000_000)
TOLD_FOR_S = 120.0
_BOUND = re.compile(r"\b(lower|upper)=([0-9]{1,9})\b")


def allowed(options: bytes) -> range:
    """What the data center's options, `datacenter.cfg`, say of new ids: `next-id: lower=100,upper=1000000`."""
    said = dict(_BOUND.findall(read_key_values(options).values.get("next-id", "").lower()))
    return range(int(said.get("lower", DEFAULT.start)), int(said.get("upper", DEFAULT.stop)))


class Identifiers:
    def __init__(self) -> None:
        self._told: dict[int, float] = {}

    def next_free(
        self, taken: Container[int], now_s: float, within: range = DEFAULT, in_trash: Set[int] = frozenset()
    ) -> int:
        """If no other ID is free, a reserved one is repeated. One `in_trash` comes last, because a new guest with it
        blocks the restore. Raises NotFound when all are taken."""
        self._expire(now_s)
        preferred = (each for each in self._free(taken, within) if each not in in_trash)
        free = next(chain(preferred, self._free(taken, within)), None)
        if free is None:
            raise NotFound(
                Message("All guest IDs from {first} to {last} are in use.", first=within.start, last=within.stop - 1)
            )
        self.reserve(free, now_s)
        return free

    def reserve(self, guest_id: int, now_s: float) -> None:
        self._expire(now_s)
        self._told.pop(guest_id, None)  # keeps the oldest first
        self._told[guest_id] = now_s

    def _free(self, taken: Container[int], within: range) -> Iterator[int]:
        yield from (each for each in within if each not in taken and each not in self._told)
        yield from (each for each in self._told if each in within and each not in taken)

    def _expire(self, now_s: float) -> None:
        for guest_id in list(takewhile(lambda each: now_s - self._told[each] >= TOLD_FOR_S, self._told)):
            del self._told[guest_id]
