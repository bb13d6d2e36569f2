"""Looks up the resource pool of a guest."""

from __future__ import annotations

from collections.abc import Callable
from functools import lru_cache

from cluster.access import user_cfg


def pool_of(read: Callable[[str], bytes | None], guest_id: int) -> str:
    """`read` returns a file of the store."""
    return _pools(read(user_cfg.PATH) or b"").get(str(guest_id), "")


@lru_cache(maxsize=1)
def _pools(users: bytes) -> dict[str, str]:
    return {guest: name for name, pool in user_cfg.parse(users).pools.items() for guest in pool.guests}
