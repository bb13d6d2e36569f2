"""Who may what where: the roles that hold on a path, and the privileges that come of them (reference §8.6).

From the root down, what stands nearer to the path replaces what was inherited. At one level an entry of a user comes
before those of the user's groups, which add up; `NoAccess` beats every role beside it. What holds on a pool holds on
its members as well, and `NoAccess` there takes away what holds on them otherwise. A token with privileges of its own
has what both it and its user have; one without has its user's.
root@pam may everything. Nothing here knows the time: see `is_active`.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass
from typing import NamedTuple

from cluster.access.names import ROOT, split_token
from cluster.access.privileges import LISTED_PATHS, NO_ACCESS, PRIVILEGES
from cluster.access.user_cfg import UserConfig

KEPT_MAX = 1 << 16
ANY_GUEST = "/vms/:"  # no ACL entry or pool can name it, because a colon separates the fields of user.cfg

# Privilege (or role) → does it hold below the path as well?
Held = dict[str, bool]


@dataclass(frozen=True, slots=True)
class Grant:
    """Why somebody has a role: it was given on `path` to `subject`, and holds below it when `propagate`."""

    role: str
    path: str
    subject: str
    propagate: bool


class Place(NamedTuple):
    """What decides on a path: the nearest path from it upwards that has entries, whether that is one above it, and the
    pools it is a member of. Twenty thousand guests of one pool are one place."""

    nearest: str
    is_above: bool
    pools: tuple[str, ...]


def is_active(config: UserConfig, auth_id: str, now_s: float) -> bool:
    """Whether a user, or a token and its user, exists, is enabled and has not expired."""
    name, token_name = split_token(auth_id)
    user = config.users.get(name)
    if user is None or not user.enabled or 0 < user.expire_s <= now_s:
        return False
    if "!" not in auth_id:
        return True
    token = user.tokens.get(token_name)
    return token is not None and not 0 < token.expire_s <= now_s


class Permissions:
    """What one `user.cfg` means, which must not change meanwhile. Answers are kept, and are to be read only."""

    def __init__(self, config: UserConfig) -> None:
        self._config = config
        self._groups: dict[str, list[str]] = {}
        for name, group in sorted(config.groups.items()):
            for user in group.users:
                self._groups.setdefault(user, []).append(name)
        self.pools: dict[str, tuple[str, ...]] = {}
        for name, pool in sorted(config.pools.items()):
            for member in (*(f"/vms/{each}" for each in pool.guests), *(f"/storage/{each}" for each in pool.storages)):
                self.pools[member] = (*self.pools.get(member, ()), name)
        self._places: dict[str, Place] = {}
        self._kept: dict[tuple[str, Place], Held] = {}
        self._alike: list[list[str]] = []
        self._on_every_guest: dict[str, frozenset[str]] = {}

    def groups_of(self, user: str) -> list[str]:
        return self._groups.get(user, [])

    def held(self, auth_id: str, path: str) -> Held:
        """The privileges of a user or token on a path, and whether each holds below. Empty for who is not known."""
        return self._held(auth_id, self.place(path))

    def held_on_every_guest(self, auth_id: str) -> frozenset[str]:
        """Also on the IDs that have no guest yet."""
        if auth_id not in self._on_every_guest:
            if len(self._on_every_guest) >= KEPT_MAX:
                self._on_every_guest.clear()
            common = set(self.held(auth_id, ANY_GUEST))
            for paths in self.alike() if common else ():
                if guest := next((each for each in paths if each.startswith("/vms/")), None):
                    common.intersection_update(self.held(auth_id, guest))
            self._on_every_guest[auth_id] = frozenset(common)
        return self._on_every_guest[auth_id]

    def roles(self, auth_id: str, path: str) -> Held:
        """The roles given on a path or above it, those of pools apart: to this user, or this token without its user.
        `NoAccess` comes alone."""
        return _added_up(self._given(auth_id, self.place(path)))

    def reasons(self, auth_id: str, path: str) -> list[Grant]:
        """Where the roles come from that `held` looks at, those that come by way of a pool included. None for
        root@pam, who needs no role."""
        here, through_pools = self._grants(auth_id, self.place(path))
        return here + through_pools

    def is_denied(self, auth_id: str, path: str, below: str) -> bool:
        """Whether a NoAccess entry on or under `below` applies to the path, for the user or for this token."""
        grants = (each for who in {auth_id, split_token(auth_id)[0]} for each in self.reasons(who, path))
        return any(each.role == NO_ACCESS and f"{each.path}/".startswith(f"{below}/") for each in grants)

    def paths(self) -> list[str]:
        """Those that have entries, and all above them."""
        return sorted({level for path in self._config.lists for level in levels(path)})

    def pool_members(self) -> list[str]:
        """The paths of the guests and storages that are in a pool."""
        return list(self.pools)

    def alike(self) -> list[list[str]]:
        """Every path on which somebody may hold something else than above it, members of pools among them; those
        together on which everybody holds the same."""
        if not self._alike:
            places: dict[Place, list[str]] = {}
            for path in sorted({*LISTED_PATHS, *self.paths(), *self.pools}):
                places.setdefault(self.place(path), []).append(path)
            self._alike = list(places.values())
        return self._alike

    def sources(self, path: str) -> set[str]:
        """The paths whose entries can apply to this one."""
        starts = (path, *(f"/pool/{name}" for name in self.place(path).pools))
        return {level for start in starts for level in levels(start)}

    def place(self, path: str) -> Place:
        if path not in self._places:
            if len(self._places) >= KEPT_MAX:
                self._places.clear()
            chain = list(levels(path))
            nearest = next((level for level in reversed(chain) if level in self._config.lists), "/")
            self._places[path] = Place(nearest, nearest != chain[-1], self.pools.get(chain[-1], ()))
        return self._places[path]

    def _held(self, auth_id: str, place: Place) -> Held:
        key = (auth_id, place)
        if key not in self._kept:
            if len(self._kept) >= KEPT_MAX:
                self._kept.clear()
            self._kept[key] = self._found(auth_id, place)
        return self._kept[key]

    def _found(self, auth_id: str, place: Place) -> Held:
        name, _ = split_token(auth_id)
        if name not in self._config.users:
            return {}
        if auth_id == ROOT:
            return dict.fromkeys(PRIVILEGES, True)
        if name == auth_id:
            return self._own(auth_id, place)
        token = self._config.token(auth_id)
        if token is None:
            return {}
        of_user = self._held(name, place)
        if not token.privsep:
            return of_user
        return {one: below and of_user[one] for one, below in self._own(auth_id, place).items() if one in of_user}

    def _own(self, subject: str, place: Place) -> Held:
        here, through_pools = self._grants(subject, place)
        roles = {**dict.fromkeys((grant.role for grant in through_pools), False), **_added_up(here)}
        found: Held = {}
        for role, below in roles.items():
            for privilege in self._config.role(role) or ():
                found[privilege] = found.get(privilege, False) or below
        return found

    def _grants(self, auth_id: str, place: Place) -> tuple[list[Grant], list[Grant]]:
        """Those of the path, and those of the pools it is in; `NoAccess` comes alone, from wherever it comes."""
        here = self._given(auth_id, place)
        if any(grant.role == NO_ACCESS for grant in here):
            return here, []
        through_pools = [grant for pool in place.pools for grant in self._given(auth_id, self.place(f"/pool/{pool}"))]
        if barred := [grant for grant in through_pools if grant.role == NO_ACCESS]:
            return [], barred
        return here, through_pools

    def _given(self, auth_id: str, place: Place) -> list[Grant]:
        subject, token = auth_id, self._config.token(auth_id)
        if token is not None and not token.privsep:
            subject = split_token(auth_id)[0]
        found: list[Grant] = []
        for level in levels(place.nearest):
            entries = self._config.lists.get(level)
            if entries is None:
                continue
            is_last = level == place.nearest and not place.is_above
            here = _effective(entries, level, subject, is_last)
            if not here:
                groups = (f"@{name}" for name in self.groups_of(subject))
                here = [grant for each in groups for grant in _effective(entries, level, each, is_last)]
            found = here or found
        return [grant for grant in found if grant.role == NO_ACCESS] or found


def _added_up(grants: list[Grant]) -> Held:
    held: Held = {}
    for grant in grants:
        held[grant.role] = held.get(grant.role, False) or grant.propagate
    return held


def levels(path: str) -> Iterator[str]:
    yield "/"
    parts = [part for part in path.split("/") if part]
    for depth in range(1, len(parts) + 1):
        yield "/" + "/".join(parts[:depth])


def _effective(entries: dict[str, Held], path: str, subject: str, is_last: bool) -> list[Grant]:
    given = entries.get(subject, {})
    return [Grant(role, path, subject, below) for role, below in given.items() if below or is_last]
