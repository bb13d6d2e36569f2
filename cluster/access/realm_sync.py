"""Applies a directory server's users and groups to `user.cfg`. Groups are named `name-realm` to keep realms apart."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field, replace

from cluster.access import edits, names
from cluster.access.user_cfg import User, UserConfig
from cluster.errors import InvalidInput
from cluster.formats.key_values import read_property_string
from cluster.formats.sections import is_boolean, is_true

SCOPES = ("users", "groups", "both")
REMOVABLE = frozenset({"acl", "entry", "properties"})
TEXTS = ("firstname", "lastname", "email", "comment", "keys")
NUMBERS = ("enable", "expire")


@dataclass(frozen=True, slots=True)
class Entries:
    """`users` maps a user ID to its properties, named as in the API. `groups` maps a group to its members."""

    users: Mapping[str, Mapping[str, str]]
    groups: Mapping[str, set[str]]


@dataclass(frozen=True, slots=True)
class SyncOptions:
    """`remove` is the `remove-vanished` option: any of `entry`, `acl` and `properties`."""

    scope: str
    remove: frozenset[str] = field(default_factory=frozenset)
    enable_new: bool = True


def read_options(given: Mapping[str, str], defaults: str) -> SyncOptions:
    """`defaults` is the realm's `sync-defaults-options`. Raises InvalidInput."""
    try:
        values = {**(read_property_string(defaults) if defaults else {}), **given}
    except ValueError:
        values = dict(given)
    scope, vanished = values.get("scope", ""), values.get("remove-vanished", "")
    remove = {one for one in vanished.replace(",", ";").split(";") if one and one != "none"}
    if not vanished:  # the older options
        remove |= {"entry", "properties"} if is_true(values.get("full", "0")) else set()
        remove |= {"acl"} if is_true(values.get("purge", "0")) else set()
    errors = {} if scope in SCOPES else {"scope": "must be users, groups or both, because the realm has no default"}
    if not remove <= REMOVABLE:
        errors["remove-vanished"] = "must be none, or some of acl;properties;entry"
    if errors:
        raise InvalidInput("The sync options are invalid.", fields=errors)
    return SyncOptions(scope, frozenset(remove), is_true(values.get("enable-new", "1")))


def read_defaults(text: str) -> SyncOptions:
    """The options of a sync that sets none, with both scopes if the realm names none. Raises InvalidInput."""
    return read_options({} if "scope=" in text else {"scope": "both"}, text)


def are_defaults(text: str) -> bool:
    """Whether the text is valid as a realm's `sync-defaults-options`."""
    try:
        values = read_property_string(text) if text else {}
        read_options({"scope": "both"} | values, "")
    except (ValueError, InvalidInput):
        return False
    flags = values.keys() - {"scope", "remove-vanished"}
    return flags <= {"enable-new", "full", "purge"} and all(is_boolean(values[key]) for key in flags)


def apply(config: UserConfig, realm: str, found: Entries, options: SyncOptions) -> list[str]:
    """Returns a log line for each change. Raises InvalidInput instead of removing every user."""
    if not found.users and "entry" in options.remove:
        raise InvalidInput(
            "The directory returned no users, so none were removed. Check base_dn, filter and user_classes."
        )
    lines: list[str] = []
    if options.scope != "groups":
        lines += _users(config, realm, found.users, options)
    if options.scope != "users":
        lines += _groups(config, realm, found.groups, options)
    return lines


def vanished(config: UserConfig, realm: str, found: Entries, options: SyncOptions) -> list[str]:
    """The users that `apply` is going to remove."""
    if options.scope == "groups" or "entry" not in options.remove:
        return []
    return [name for name in sorted(config.users) if names.realm_of(name) == realm and name not in found.users]


def _users(config: UserConfig, realm: str, found: Mapping[str, Mapping[str, str]], options: SyncOptions) -> list[str]:
    lines = []
    for name in sorted(config.users):
        if names.realm_of(name) == realm and name not in found:
            lines += _remove_vanished(config, name, name, options, edits.remove_user)
    for name, values in sorted(found.items()):
        former = config.users.get(name)
        if former is None:
            edits.add_user(config, name, _updated(User(enabled=options.enable_new), values), [])
            lines.append(f"add user {name}")
            continue
        base = former
        if "properties" in options.remove:
            base = User(former.enabled, tokens=former.tokens, extra=former.extra)
        if (now := _updated(base, values)) != former:
            config.users[name] = now
            lines.append(f"update user {name}")
    return lines


def _updated(user: User, values: Mapping[str, str]) -> User:
    """Ignores invalid values."""
    changed = replace(user)
    for key in TEXTS:
        if key in values and values[key].isprintable() and len(values[key]) <= edits.TEXT_LENGTH_MAX:
            setattr(changed, key, values[key])
    if values.get("expire", "").isdecimal():
        changed.expire_s = int(values["expire"])
    if "enable" in values:
        changed.enabled = is_true(values["enable"])
    return changed


def _groups(config: UserConfig, realm: str, found: Mapping[str, set[str]], options: SyncOptions) -> list[str]:
    lines = []
    for name in sorted(config.groups):
        if name.endswith(f"-{realm}") and name not in found:
            lines += _remove_vanished(config, f"@{name}", name, options, edits.remove_group)
    for name, members in sorted(found.items()):
        known = members & config.users.keys()
        if name not in config.groups:
            edits.add_group(config, name, "")
            lines.append(f"add group {name}")
        elif config.groups[name].users != known or (config.groups[name].comment and "properties" in options.remove):
            lines.append(f"update group {name}")
        config.groups[name].users = known
        if "properties" in options.remove:
            config.groups[name].comment = ""
    return lines


def _remove_vanished(
    config: UserConfig, subject: str, name: str, options: SyncOptions, remove: Callable[[UserConfig, str], None]
) -> list[str]:
    """`subject` is `name` as it is written in an ACL."""
    if "entry" in options.remove:
        remove(config, name)
        return [f"remove {name}"]
    given = {path: list(entries[subject]) for path, entries in config.lists.items() if subject in entries}
    if "acl" not in options.remove or not given:
        return []
    for path, roles in given.items():
        edits.revoke(config, path, [subject], roles)
    return [f"remove all permissions of {name}"]
