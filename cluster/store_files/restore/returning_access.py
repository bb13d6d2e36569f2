"""Lists the users, API tokens and permissions that one `user.cfg` or `domains.cfg` has beyond another."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping

from cluster.access import domains
from cluster.access.permissions import Grant
from cluster.access.user_cfg import User, UserConfig
from cluster.control.store_requests import Returning
from cluster.formats.sections import Section
from cluster.message import Message, listed
from cluster.store_files.restore.gained_privileges import is_new, other_gains


def returning_access(current: UserConfig, restored: UserConfig, without_secret: Collection[str]) -> list[Returning]:
    """`without_secret` are the users and tokens that have no password or secret to sign in with."""
    grants = (*_roles(current, restored), *_memberships(current, restored), *other_gains(current, restored))
    found: list[Returning] = []
    for name, text in _users(current, restored, without_secret):
        found.append({"kind": "user", "name": name, "description": text})
    for name, text in _tokens(current, restored, without_secret):
        found.append({"kind": "token", "name": name, "description": text})
    for name, text in grants:
        found.append({"kind": "permission", "name": name, "description": text})
    return found


def returning_realms(current: Mapping[str, Section], restored: Mapping[str, Section]) -> list[Returning]:
    return [{"kind": "permission", "name": name, "description": text} for name, text in _realms(current, restored)]


def _realms(current: Mapping[str, Section], restored: Mapping[str, Section]) -> Iterator[tuple[str, str]]:
    """Nearly every setting of a realm, such as its server or filter, decides who can sign in."""
    for name, realm in sorted(restored.items()):
        now = current.get(name)
        if now is None or now.kind != realm.kind:
            yield name, Message("Sign-in through realm {realm}", realm=name)
            continue
        changed = {key for key, _ in now.properties.items() ^ realm.properties.items()} - {"comment", "default"}
        if domains.demand(now) and not domains.demand(realm):
            changed.remove("tfa")
            yield name, Message("Sign-in through realm {realm} without a second factor", realm=name)
        if changed:
            keys = listed(sorted(changed))
            yield name, Message("Sign-in through realm {realm} with other settings: {keys}", realm=name, keys=keys)


def _is_reactivated(now: User, then: User) -> bool:
    expires_later = now.expire_s != 0 and not 0 < then.expire_s <= now.expire_s
    return then.enabled and (not now.enabled or expires_later)


def _users(current: UserConfig, restored: UserConfig, without_secret: Collection[str]) -> Iterator[tuple[str, str]]:
    for name, user in sorted(restored.users.items()):
        if name in current.users:
            if _is_reactivated(current.users[name], user):
                yield name, Message("User {name}, enabled again or with a later expiry date", name=name)
        elif not user.enabled:
            yield name, Message("User {name}, disabled", name=name)
        elif name in without_secret:
            yield name, Message("User {name}, without a password", name=name)
        else:
            yield name, Message("User {name}, who can sign in again", name=name)


def _tokens(current: UserConfig, restored: UserConfig, without_secret: Collection[str]) -> Iterator[tuple[str, str]]:
    for owner, user in sorted(restored.users.items()):
        for token_name, token in sorted(user.tokens.items()):
            existing = current.token(name := f"{owner}!{token_name}")
            if existing is None and name in without_secret:
                yield name, Message("API token {name}, without its secret", name=name)
            elif existing is None or _is_reactivated(current.users[owner], user):
                yield name, Message("API token {name}, whose secret works again", name=name)
            if existing and existing.privsep and not token.privsep:
                yield name, Message("API token {name}, without privilege separation", name=name)


def _roles(current: UserConfig, restored: UserConfig) -> Iterator[tuple[str, str]]:
    for path, entries in sorted(restored.lists.items()):
        for subject, roles in sorted(entries.items()):
            for role, propagates in sorted(roles.items()):
                if is_new(current, Grant(role, path, subject, propagates)):
                    yield subject, Message("Role {role} on {path} for {name}", role=role, path=path, name=subject)
    for role, privileges in sorted(restored.roles.items()):
        if added := sorted(privileges - current.roles.get(role, frozenset())):
            yield role, Message("{privileges} in role {role}", privileges=listed(added), role=role)


def _memberships(current: UserConfig, restored: UserConfig) -> Iterator[tuple[str, str]]:
    for name, group in sorted(restored.groups.items()):
        for user in sorted(group.users - (current.groups[name].users if name in current.groups else set())):
            yield user, Message("Membership of {name} in group {group}", name=user, group=name)
    for name, pool in sorted(restored.pools.items()):
        now = current.pools.get(name)
        if added := sorted({*pool.guests, *pool.storages}.difference((*now.guests, *now.storages) if now else ())):
            yield name, Message("Membership of {members} in pool {pool}", members=listed(added), pool=name)
