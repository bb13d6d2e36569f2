"""The limits on ACL changes by a user who administers a guest, storage or pool but lacks Permissions.Modify. Pure."""

from __future__ import annotations

from collections.abc import Collection, Hashable, Iterator
from dataclasses import replace

from cluster.access.names import ROOT, split_token
from cluster.access.permissions import Held, Permissions
from cluster.access.privileges import BUILT_IN, CAPABILITIES, NO_ACCESS, PRIVILEGES
from cluster.access.user_cfg import UserConfig
from cluster.errors import Forbidden
from cluster.message import Message

MODIFY = "Permissions.Modify"
_ALLOCATE = {"storage": "Datastore.Allocate", "vms": "VM.Allocate", "pool": "Pool.Allocate"}
# The privileges that have an effect on each kind of object.
_EFFECTIVE = {
    "storage": CAPABILITIES["storage"],
    "vms": CAPABILITIES["vms"],
    "pool": CAPABILITIES["storage"] | CAPABILITIES["vms"] | BUILT_IN["PVEPoolAdmin"],
}


def may_edit(held: Held, path: str) -> bool:
    """Whether these privileges on `path` allow listing and changing its ACL entries at all."""
    return MODIFY in held or _ALLOCATE.get(_kind(path)) in held


def check_role(held: Held, path: str, role: str, privileges: frozenset[str], *, propagate: bool) -> None:
    """Raises Forbidden unless the caller holds everything that the role grants."""
    if not privileges and MODIFY not in held:  # like NoAccess, any empty role cancels the inherited ones
        raise Forbidden(Message("Permission check failed ({path}, {names})", path=path, names=MODIFY))
    if not privileges <= held.keys():
        raise Forbidden(Message("Role {role} has privileges that you do not have on {path}.", role=role, path=path))
    has_children = _kind(path) not in ("vms", "storage")
    if propagate and has_children and not all(held[each] for each in privileges):
        raise Forbidden(
            Message("Your privileges on {path} do not propagate. Grant the role without propagation.", path=path)
        )


def check_effect(before: UserConfig, after: UserConfig, caller: str, path: str, subjects: Collection[str]) -> None:
    """Raises Forbidden if anyone gains or loses NoAccess, or a privilege that the caller lacks.

    An entry replaces inherited ones, so adding a small role can demote an administrator, and removing one can promote.
    """
    old, new = Permissions(before), Permissions(after)
    # What a user keeps only through a pool is lost when the pool's administrator removes the member.
    old_alone, new_alone = (Permissions(replace(each, pools={})) for each in (before, after))
    affected = _Affected(before, old, path, subjects)
    places = {(_kind(each), old.place(each), new.place(each)): each for each in _reached(before, old, caller, path)}
    for place in places.values():
        lacking = _EFFECTIVE.get(_kind(place), PRIVILEGES) - old.held(caller, place).keys()
        for user in affected.representatives(place):
            had, has = old.held(user, place), new.held(user, place)
            changed = had.keys() ^ has.keys()
            if place == path and old.place(place).pools:
                changed |= old_alone.held(user, place).keys() - new_alone.held(user, place).keys()
            if changed := changed & lacking:
                raise Forbidden(
                    Message(
                        "This change would grant or revoke {privilege} on {path}, which you do not have.",
                        privilege=min(changed),
                        path=place,
                    )
                )
            if not (had and has) and (NO_ACCESS in old.roles(user, place)) != (NO_ACCESS in new.roles(user, place)):
                raise Forbidden(Message("Permission check failed ({path}, {names})", path=place, names=MODIFY))


def _reached(config: UserConfig, rules: Permissions, caller: str, path: str) -> Iterator[str]:
    """The path, its nested pools, and their members on which the caller has fewer privileges than on the pool."""
    yield path
    for name, pool in config.pools.items():
        if f"/pool/{name}/".startswith(f"{path}/"):
            yield f"/pool/{name}"
            on_pool = rules.held(caller, f"/pool/{name}").keys()
            members = (*(f"/vms/{each}" for each in pool.guests), *(f"/storage/{each}" for each in pool.storages))
            yield from (each for each in members if not on_pool <= rules.held(caller, each).keys())


class _Affected:
    """The users and tokens that a change names. Of those to whom equal entries apply, only one needs checking."""

    def __init__(self, config: UserConfig, rules: Permissions, path: str, subjects: Collection[str]) -> None:
        self._config, self._rules, self._common = config, rules, rules.sources(path)
        named = set(subjects)
        users = {each for each in named if each in config.users or config.token(each)}
        users.update(*(group.users for name, group in config.groups.items() if f"@{name}" in named))
        users = {each for each in users if split_token(each)[0] in config.users}
        self._by_subject: dict[str, list[str]] = {}
        for user in sorted(users):
            owner = split_token(user)[0]
            for subject in {user, owner, *(f"@{name}" for name in rules.groups_of(owner))}:
                self._by_subject.setdefault(subject, []).append(user)
        entries = self._entries(self._common, named)
        via_group = {user for each in named if each.startswith("@") for user in self._by_subject.get(each, ())}
        classes: dict[Hashable, list[str]] = {}
        for user in sorted(users):
            owner, token = split_token(user)[0], config.token(user)
            changes = (user in named, owner in named, user in via_group)
            classes.setdefault((owner == ROOT, token and token.privsep, changes, entries.get(user)), []).append(user)
        self._classes = list(classes.values())

    def representatives(self, path: str) -> Iterator[str]:
        entries = self._entries(self._rules.sources(path) - self._common, ())
        for users in self._classes:
            yield from dict(zip(map(entries.get, users), users, strict=True)).values()

    def _entries(self, paths: Collection[str], changed: Collection[str]) -> dict[str, tuple[Hashable, ...]]:
        """Each user's entries on these paths, without the subjects' names."""
        found: dict[str, tuple[Hashable, ...]] = {}
        for path in paths:
            for subject, roles in self._config.lists.get(path, {}).items():
                entry = (path, subject.startswith("@"), "!" in subject, subject in changed, frozenset(roles.items()))
                for user in self._by_subject.get(subject, ()):
                    found[user] = (*found.get(user, ()), entry)
        return found


def _kind(path: str) -> str:
    """`vms` for `/vms/100`, but empty for `/vms`."""
    return path.split("/")[1] if path.count("/") > 1 else ""
