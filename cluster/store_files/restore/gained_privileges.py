"""Compares the effective privileges under two versions of `user.cfg`."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass
from functools import cache, reduce
from operator import eq, or_

from cluster.access.names import ROOT, split_token
from cluster.access.permissions import Grant, Permissions, levels
from cluster.access.user_cfg import UserConfig, kind_of
from cluster.message import Message, listed
from cluster.store_files.user_records import auth_ids

PRIVILEGES_SHOWN = 5
PATHS_SHOWN = 5
NAMES_SHOWN = 10
GAINS_SHOWN = 50
COMPARISONS_MAX = 50_000  # a few seconds
BELOW = "*"  # no ACL path contains it, so it stands for any child without entries of its own

# A set of users and API tokens, one bit each. Comparing them one by one on every path would take minutes.
Accounts = int


def is_new(current: UserConfig, grant: Grant) -> bool:
    held = current.lists.get(grant.path, {}).get(grant.subject, {})
    return grant.role not in held or (grant.propagate and not held[grant.role])


def other_gains(current: UserConfig, restored: UserConfig) -> Iterator[tuple[str, str]]:
    """The effective privileges that return although no other row names their source, as when NoAccess is lifted."""
    comparison = _Comparison(current, restored)
    gains = {privileges: _topmost(paths) for privileges, paths in comparison.gains().items()}
    rows = [
        (privileges, accounts)
        for privileges, paths in gains.items()
        for accounts in _split(_union(paths.values()), set(paths.values()))
    ]
    rows.sort(key=lambda row: (-len(row[0]), row[0], _first(row[1])))  # the largest gains are never cut off
    for privileges, accounts in rows[:GAINS_SHOWN]:
        names, paths = comparison.names(accounts), [path for path, who in gains[privileges].items() if who & accounts]
        text = Message(
            "{privileges} on {path} for {name}",
            privileges=listed(privileges, PRIVILEGES_SHOWN),
            path=listed(sorted(paths), PATHS_SHOWN),
            name=listed(names, NAMES_SHOWN),
        )
        yield names[0], text
    if names := comparison.names(_union(accounts for _, accounts in rows[GAINS_SHOWN:])):
        yield names[0], Message("More privileges for {names}", names=listed(names, NAMES_SHOWN))
    if names := comparison.names(comparison.unchecked):
        text = Message(
            "Too many changes to compare. Possibly more privileges for {names}", names=listed(names, NAMES_SHOWN)
        )
        yield names[0], text


def _topmost(paths: Mapping[str, Accounts]) -> dict[str, Accounts]:
    """Omits what follows from a path further up. As in an ACL entry, a path includes the paths below it."""

    @cache
    def gained_below(path: str) -> Accounts:
        return _union(paths.get(_below(each), 0) for each in levels(path))

    def covered(path: str) -> Accounts:
        if path == "/":
            return 0
        parent = path.rpartition("/")[0] or "/"
        return paths.get(parent, 0) | covered(parent) if path.endswith(BELOW) else gained_below(parent)

    return {path: left for path, accounts in paths.items() if (left := accounts & ~covered(path))}


@dataclass(frozen=True, slots=True)
class _Level:
    """How the ACL entries of one path, in both files, divide the accounts."""

    affected: Accounts = 0
    changed: Accounts = 0
    divisions: tuple[Accounts, ...] = ()  # the entries treat two accounts alike unless one of these separates them


class _Comparison:
    """Compares effective privileges, once for each set of accounts and paths that the ACL entries treat alike."""

    def __init__(self, current: UserConfig, restored: UserConfig) -> None:
        self._current, self._restored = current, restored
        self._before, self._after = Permissions(current), Permissions(restored)
        self._names = sorted(auth_ids(restored))
        self._accounts: dict[str, Accounts] = defaultdict(int)  # a user's entries also limit the user's tokens
        kinds: dict[tuple[object, ...], Accounts] = defaultdict(int)
        self._returning: Accounts = 0
        for number, name in enumerate(self._names):
            user, bit = split_token(name)[0], 1 << number
            self._accounts[name] |= bit
            self._accounts[user] |= bit
            tokens = (config.token(name) for config in (current, restored))
            kinds[user == ROOT, user in current.users, *(each and each.privsep for each in tokens)] |= bit
            self._returning |= 0 if user in current.users else bit
        self._kinds = list(kinds.values())
        self._groups_now, self._groups_then = (
            {f"@{name}": _union(self._accounts[user] for user in group.users) for name, group in config.groups.items()}
            for config in (current, restored)
        )
        self._levels = {path: self._level(path) for path in current.lists.keys() | restored.lists.keys()}
        self._known: dict[tuple[object, ...], tuple[str, ...]] = {}
        self._comparisons = 0
        self.unchecked: Accounts = 0

    def names(self, accounts: Accounts) -> list[str]:
        return [name for number, name in enumerate(self._names) if accounts >> number & 1]

    def gains(self) -> dict[tuple[str, ...], dict[str, Accounts]]:
        """Who gains which privileges on which paths. Any other path is like `BELOW` the account's nearest entry."""
        found: dict[tuple[str, ...], dict[str, Accounts]] = defaultdict(lambda: defaultdict(int))
        for path, level in self._levels.items():
            for each in (path, _below(path)):
                for privileges, accounts in self._gains_on(each, level.affected).items():
                    found[privileges][each] |= accounts
        for members in self._alike_members():
            # These are alike for an account, except where it has an entry. The loop above has covered those.
            affected = {path: self._levels.get(path, _Level()).affected for path in members}
            gained: dict[tuple[str, ...], Accounts] = defaultdict(int)
            pending = _union(self._kinds)
            for path in members:
                for privileges, accounts in self._gains_on(path, pending & ~affected[path]).items():
                    gained[privileges] |= accounts
                pending &= affected[path]
            for privileges, accounts in gained.items():
                for path in members:
                    found[privileges][path] |= accounts & ~affected[path]
        return found

    def _level(self, path: str) -> _Level:
        now: dict[tuple[str, str, bool], Accounts] = defaultdict(int)
        then: dict[tuple[str, str, bool], Accounts] = defaultdict(int)
        named: dict[tuple[str, str, bool], Accounts] = defaultdict(int)  # another row names the entry or membership
        for config, groups, holders in (
            (self._current, self._groups_now, now),
            (self._restored, self._groups_then, then),
        ):
            for subject, roles in config.lists.get(path, {}).items():
                accounts = groups.get(subject) or self._accounts[subject]
                for role, propagates in roles.items():
                    key = (kind_of(subject), role, propagates)
                    holders[key] |= accounts
                    if holders is then and is_new(self._current, Grant(role, path, subject, propagates)):
                        named[key] |= accounts
                    elif holders is then and subject in groups:
                        named[key] |= accounts & ~self._groups_now.get(subject, 0)
        changed = _union(now.get(key, 0) ^ then.get(key, 0) for key in now.keys() | then.keys())
        divisions = {*now.values(), *then.values(), *named.values()}
        return _Level(_union(divisions), changed, tuple(divisions))

    def _alike_members(self) -> Iterable[list[str]]:
        """The guests, and the storages, that are in the same pools in each file."""
        alike: dict[tuple[object, ...], list[str]] = defaultdict(list)
        for path in sorted({*self._before.pool_members(), *self._after.pool_members()}):
            alike[path.rpartition("/")[0], self._before.place(path).pools, self._after.place(path).pools].append(path)
        return alike.values()

    def _gains_on(self, path: str, accounts: Accounts) -> dict[tuple[str, ...], Accounts]:
        found: dict[tuple[str, ...], Accounts] = defaultdict(int)
        if not accounts:
            return found
        now, then = self._before.place(path).pools, self._after.place(path).pools
        starts = (path, *(f"/pool/{each}" for each in (*now, *then)))
        chains = [[each for each in levels(start) if each in self._levels][::-1] for start in starts]
        deciding = [self._levels[each] for each in set().union(*chains)]
        if now == then:
            accounts &= self._returning | _union(each.changed for each in deciding)
        if self._comparisons > COMPARISONS_MAX:
            self.unchecked |= accounts
            return found
        divisions = {*self._kinds, *(one for each in deciding for one in each.divisions)}
        pools = (len(now), *(each in now for each in then))
        for alike in _split(accounts, divisions):
            self._comparisons += 1
            # Most pools have no entry for a given account, and so give the same result.
            nearest = [next((each for each in chain if self._levels[each].affected & alike), "") for chain in chains]
            name = self._names[_first(alike)]
            key = (name, pools, *nearest, *map(eq, nearest, starts))
            if key not in self._known:
                gained = self._after.held(name, path).keys() - self._before.held(name, path).keys()
                self._known[key] = tuple(sorted(gained and gained - self._named(name, path)))
            if privileges := self._known[key]:
                found[privileges] |= alike
        return found

    def _named(self, name: str, path: str) -> set[str]:
        """The privileges that arrive through an entry, role, membership or token that has a row of its own."""
        now, then = self._current.token(name), self._restored.token(name)
        if then is None:
            return self._named_grants(name, path)
        user = split_token(name)[0]
        if not then.privsep:
            return set(self._after.held(name, path)) if now is None or now.privsep else self._named_grants(user, path)
        through_user = self._named_grants(user, path) if now else set()
        if now and now.privsep:
            roles = (self._current.role(grant.role) or () for grant in self._before.reasons(name, path))
            through_user &= set().union(*roles)
        return self._named_grants(name, path) | through_user

    def _named_grants(self, name: str, path: str) -> set[str]:
        groups = {f"@{each}" for each in self._after.groups_of(name) if each not in self._before.groups_of(name)}
        pools = set(self._after.place(path).pools) - set(self._before.place(path).pools)
        # A pool's row does not suggest that the member also gets the roles that the pool inherits from the root.
        of_pools = {each for pool in pools for each in self._after.reasons(name, f"/pool/{pool}") if each.path != "/"}
        found: set[str] = set()
        for grant in self._after.reasons(name, path):
            privileges = self._restored.role(grant.role) or frozenset()
            is_named = grant.subject in groups or grant in of_pools or is_new(self._current, grant)
            found |= privileges if is_named else privileges.difference(self._current.role(grant.role) or ())
        return found


def _below(path: str) -> str:
    return f"{path.rstrip('/')}/{BELOW}"


def _union(sets: Iterable[Accounts]) -> Accounts:
    return reduce(or_, sets, 0)


def _first(accounts: Accounts) -> int:
    return (accounts & -accounts).bit_length() - 1


def _split(accounts: Accounts, divisions: Iterable[Accounts]) -> list[Accounts]:
    parts = [accounts] if accounts else []
    for division in divisions:
        parts = [half for part in parts for half in (part & division, part & ~division) if half]
    return parts
