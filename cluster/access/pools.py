"""Pools of guests and storages, in `user.cfg`: who has a role on a pool has it on what is in it. Pure.

A pool may lie in another, three deep. A guest is in one pool, a storage in any number.
"""

from __future__ import annotations

from collections.abc import Collection

from cluster.access import names
from cluster.access.user_cfg import Pool, UserConfig
from cluster.errors import Conflict, InvalidInput, NotFound

NAME_LENGTH_MAX = 200


def pool(config: UserConfig, name: str) -> Pool:
    """Raises NotFound."""
    if name not in config.pools:
        raise NotFound(f"pool '{name[:NAME_LENGTH_MAX]}' does not exist")
    return config.pools[name]


def add(config: UserConfig, name: str, comment: str) -> None:
    """Raises InvalidInput, Conflict, NotFound."""
    if not names.is_pool(name) or len(name) > NAME_LENGTH_MAX:
        raise InvalidInput("That is no name for a pool.", fields={"poolid": "must be a pool's name"})
    if name in config.pools:
        raise Conflict(f"pool '{name}' already exists")
    if "/" in name:
        pool(config, name.rpartition("/")[0])
    config.pools[name] = Pool(comment)


def put_in(
    config: UserConfig, name: str, guests: Collection[str], storages: Collection[str], *, move: bool = False
) -> None:
    """Raises NotFound, Conflict."""
    found = pool(config, name)
    pool_of = {guest: each for each, other in config.pools.items() for guest in other.guests}
    for guest in guests:
        there = pool_of.get(guest)
        if there == name:
            raise Conflict(f"VM {guest} is already a pool member")
        if there is not None and not move:
            raise Conflict(f"VM {guest} belongs already to pool '{there}'")
        pool_of[guest] = name
    for each, other in config.pools.items():
        other.guests = tuple(guest for guest in other.guests if pool_of[guest] == each)
    found.guests = (*found.guests, *guests)
    for storage in storages:
        if storage in found.storages:
            raise Conflict(f"Storage '{storage}' is already a pool member")
        found.storages = (*found.storages, storage)


def take_out(config: UserConfig, name: str, guests: Collection[str], storages: Collection[str]) -> None:
    """Raises NotFound, Conflict."""
    found = pool(config, name)
    left = dict.fromkeys(found.guests)
    for guest in guests:
        if guest not in left:
            raise Conflict(f"VM {guest} is not a pool member")
        del left[guest]
    found.guests = tuple(left)
    for storage in storages:
        if storage not in found.storages:
            raise Conflict(f"Storage '{storage}' is not a pool member")
        _take_storage(found, storage)


def remove(config: UserConfig, name: str, guests: Collection[str], storages: Collection[str]) -> None:
    """With the rights on it. `guests` and `storages` are those that there are: others do not keep a pool. Raises
    NotFound, Conflict."""
    found = pool(config, name)
    held = [f"VM {each}" for each in found.guests if each in guests]
    held += [f"storage '{each}'" for each in found.storages if each in storages]
    held += [f"pool '{each}'" for each in config.pools if each.startswith(f"{name}/")]
    if held:
        raise Conflict(f"delete pool failed: pool '{name}' is not empty (contains {held[0]})")
    del config.pools[name]
    config.lists.pop(f"/pool/{name}", None)


def forget_storage(config: UserConfig, name: str) -> None:
    """It is gone: no pool has it, and nobody a right on it."""
    for each in config.pools.values():
        _take_storage(each, name)
    config.lists.pop(f"/storage/{name}", None)


def _take_storage(found: Pool, storage: str) -> None:
    found.storages = tuple(each for each in found.storages if each != storage)
