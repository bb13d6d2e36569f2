"""Fetches a user's privileges from the daemon. They are cached briefly, so that one page needs only one request."""

from __future__ import annotations

import asyncio
from collections import OrderedDict

from cluster.control.access_requests import HeldRights, Privileges
from datacenter import gateway

KEPT_SECONDS_MAX = 2.0
KEPT_MAX = 2048

_kept: OrderedDict[tuple[str, str, bool], tuple[float, Privileges]] = OrderedDict()


async def held(user: str, path: str, *, every_guest: bool = False) -> Privileges:
    now_s, key = asyncio.get_running_loop().time(), (user, path, every_guest)
    found = _kept.get(key)
    if found is not None and now_s <= found[0]:
        return found[1]
    privileges = await gateway.call(HeldRights(user, path, every_guest))
    _kept[key] = (now_s + KEPT_SECONDS_MAX, privileges)
    _kept.move_to_end(key)
    while len(_kept) > KEPT_MAX:
        _kept.popitem(last=False)
    return privileges


def forget(user: str, path: str) -> None:
    _kept.pop((user, path, False), None)


def forget_all() -> None:
    _kept.clear()
