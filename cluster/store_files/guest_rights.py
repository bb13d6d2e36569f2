"""The ACL entries and the pool membership of one guest ID, in `user.cfg` and as a record in a file of their own."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import replace

import msgspec

from cluster.access import user_cfg
from cluster.access.user_cfg import UserConfig

TRASH_SUFFIX = ".acl"


class Entry(msgspec.Struct, frozen=True):
    subject: str
    role: str
    propagate: bool


class GuestRights(msgspec.Struct, frozen=True):
    acl: tuple[Entry, ...] = ()
    pool: str = ""


def parse(data: bytes | None) -> GuestRights:
    """A missing or damaged record grants nothing."""
    try:
        return msgspec.json.decode(data or b"{}", type=GuestRights)
    except (ValueError, msgspec.MsgspecError, RecursionError):
        return GuestRights()


def render(rights: GuestRights) -> bytes:
    return msgspec.json.encode(rights) + b"\n"


def describe(entries: Iterable[Entry]) -> str:
    return ", ".join(f"{each.subject} ({each.role})" for each in entries)


def of(users: UserConfig, guest_id: int) -> GuestRights:
    pool = next((name for name, pool in users.pools.items() if str(guest_id) in pool.guests), "")
    return GuestRights(acl_of(users, guest_id), pool)


def acl_of(users: UserConfig, guest_id: int) -> tuple[Entry, ...]:
    subjects = sorted(users.lists.get(f"/vms/{guest_id}", {}).items())
    return tuple(Entry(subject, *role) for subject, roles in subjects for role in sorted(roles.items()))


def guest_of(acl_path: str) -> int | None:
    name = acl_path.removeprefix("/vms/")
    return int(name) if name.isascii() and name.isdecimal() and len(name) <= 9 else None


def ids_in(users: UserConfig) -> set[int]:
    """The guest IDs that have ACL entries or are in a pool."""
    members = (int(each) for pool in users.pools.values() for each in pool.guests)
    return {*filter(None, map(guest_of, users.lists)), *members}


def applied(users: UserConfig, guest_id: int, rights: GuestRights) -> UserConfig:
    """A shallow copy of `users` in which the ID has exactly these rights."""
    return applied_to_all(users, {guest_id: rights})


def applied_to_all(users: UserConfig, by_id: Mapping[int, GuestRights]) -> UserConfig:
    lists, pools, members = dict(users.lists), dict(users.pools), set(map(str, by_id))
    joining: dict[str, set[str]] = {}
    for guest_id, rights in by_id.items():
        lists.pop(path := f"/vms/{guest_id}", None)
        for entry in rights.acl:
            lists.setdefault(path, {}).setdefault(entry.subject, {})[entry.role] = entry.propagate
        joining.setdefault(rights.pool, set()).add(str(guest_id))
    for name, pool in users.pools.items():
        if changed := members.intersection(pool.guests) ^ joining.get(name, set()):
            pools[name] = replace(pool, guests=tuple(sorted({*pool.guests} ^ changed)))
    return replace(users, lists=lists, pools=pools)


def still_valid(users: UserConfig, rights: GuestRights) -> GuestRights:
    """Without the users, groups, tokens, roles and pool that no longer exist."""

    def exists(subject: str) -> bool:
        if subject.startswith("@"):
            return subject[1:] in users.groups
        return users.token(subject) is not None if "!" in subject else subject in users.users

    acl = tuple(each for each in rights.acl if exists(each.subject) and users.role(each.role) is not None)
    return GuestRights(acl, rights.pool if rights.pool in users.pools else "")


def without_guest(data: bytes, guest_id: int) -> bytes:
    users = users_naming(data, guest_id)
    return data if of(users, guest_id) == GuestRights() else user_cfg.render(applied(users, guest_id, GuestRights()))


def users_naming(data: bytes | None, guest_id: int) -> UserConfig:
    """The parsed `user.cfg`, or an empty one if the file cannot refer to the guest: a large file is slow to parse."""
    may_refer = data and str(guest_id).encode() in data.replace(b"\0", b"")  # UTF-16 has NUL bytes
    return user_cfg.parse(data) if data and may_refer else UserConfig()
