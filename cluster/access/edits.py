"""Changes to a parsed `user.cfg` that keep it consistent. Each raises NotFound, Conflict or InvalidInput.

Clients match the texts for missing and existing objects, some as a whole line.
"""

from __future__ import annotations

from collections.abc import Collection

from cluster.access import names
from cluster.access.privileges import BUILT_IN, PRIVILEGES, is_reserved
from cluster.access.user_cfg import Group, Token, User, UserConfig
from cluster.errors import Conflict, InvalidInput, NotFound, wrong_field
from cluster.message import Message

TEXT_LENGTH_MAX = 2048


def add_user(config: UserConfig, name: str, user: User, groups: Collection[str]) -> None:
    if not names.is_user(name):
        raise InvalidInput("Invalid user ID.", fields={"userid": "must be name@realm"})
    if name in config.users:
        raise Conflict(Message("user '{name}' already exists", name=name))
    set_groups(config, name, groups, append=False)
    config.users[name] = user


def user(config: UserConfig, name: str) -> User:
    if name not in config.users:
        raise NotFound(_no_user(name))
    return config.users[name]


def remove_user(config: UserConfig, name: str) -> None:
    """Also removes the user's tokens, group memberships and ACL entries."""
    user(config, name)
    if name == names.ROOT:
        raise Conflict(Message("{root} cannot be deleted.", root=names.ROOT))
    for token_name in list(config.users[name].tokens):
        remove_token(config, name, token_name)
    del config.users[name]
    for group in config.groups.values():
        group.users.discard(name)
    _forget(config, name)


def set_groups(config: UserConfig, name: str, groups: Collection[str], *, append: bool) -> None:
    missing = [each for each in groups if each not in config.groups]
    if missing:
        raise _unknown("groups", Message("no such group '{name}'", name=missing[0][: names.NAME_LENGTH_MAX]))
    for group_name, group in config.groups.items():
        if group_name in groups:
            group.users.add(name)
        elif not append:
            group.users.discard(name)


def token(config: UserConfig, name: str, token_name: str) -> Token:
    found = user(config, name).tokens.get(token_name)
    if found is None:
        raise NotFound(_no_token(name, token_name))
    return found


def add_token(config: UserConfig, name: str, token_name: str, new: Token) -> None:
    """A duplicate is InvalidInput and not Conflict, as in Proxmox VE."""
    if not names.is_token_name(token_name):
        raise InvalidInput("Invalid token ID.", fields={"tokenid": "must begin with a letter"})
    if token_name in user(config, name).tokens:
        raise wrong_field("tokenid", Message("Token already exists."))
    config.users[name].tokens[token_name] = new


def remove_token(config: UserConfig, name: str, token_name: str) -> None:
    token(config, name, token_name)
    del config.users[name].tokens[token_name]
    _forget(config, f"{name}!{token_name}")


def group(config: UserConfig, name: str) -> Group:
    if name not in config.groups:
        raise NotFound(_no_group(name))
    return config.groups[name]


def add_group(config: UserConfig, name: str, comment: str) -> None:
    if not names.is_name(name):
        raise InvalidInput("Invalid group name.", fields={"groupid": "must be letters, digits, . - _"})
    if name in config.groups:
        raise Conflict(Message("group '{name}' already exists", name=name))
    config.groups[name] = Group(comment=comment)


def remove_group(config: UserConfig, name: str) -> None:
    group(config, name)
    del config.groups[name]
    _forget(config, "@" + name)


def role(config: UserConfig, name: str) -> frozenset[str]:
    found = config.role(name)
    if found is None:
        raise NotFound(_no_role(name))
    return found


def add_role(config: UserConfig, name: str, privileges: Collection[str]) -> None:
    if not names.is_name(name) or is_reserved(name):
        reason = Message("must be letters, digits, . - _ and not begin with PVE")
        raise InvalidInput("Invalid role name.", fields={"roleid": reason})
    if name in config.roles:
        raise Conflict(Message("role '{name}' already exists", name=name))
    config.roles[name] = _known(privileges)


def change_role(config: UserConfig, name: str, privileges: Collection[str], *, append: bool) -> None:
    have = _custom_role(config, name)
    config.roles[name] = _known(privileges) | (have if append else frozenset())


def remove_role(config: UserConfig, name: str) -> None:
    _custom_role(config, name)
    for path, entries in config.lists.items():
        if any(name in roles for roles in entries.values()):
            raise Conflict(
                Message("Role {name} is in use on {path}. Remove that permission first.", name=name, path=path)
            )
    del config.roles[name]


def grant(config: UserConfig, path: str, subjects: Collection[str], roles: Collection[str], propagate: bool) -> None:
    for each in subjects:
        _check_subject(config, each)
    for each in roles:
        if config.role(each) is None:
            raise _unknown("roles", _no_role(each))
    for each in subjects:
        if each != names.ROOT:
            config.lists.setdefault(path, {}).setdefault(each, {}).update(dict.fromkeys(roles, propagate))


def revoke(config: UserConfig, path: str, subjects: Collection[str], roles: Collection[str]) -> None:
    entries = config.lists.get(path, {})
    for each in subjects:
        for one in roles:
            entries.get(each, {}).pop(one, None)
    _tidy(config)


def _check_subject(config: UserConfig, subject: str) -> None:
    if subject.startswith("@"):
        if subject[1:] not in config.groups:
            raise _unknown("groups", _no_group(subject[1:]))
    elif "!" in subject:
        if config.token(subject) is None:
            name, token_name = names.split_token(subject)
            raise _unknown("tokens", _no_token(name, token_name) if name in config.users else _no_user(name))
    elif subject not in config.users:
        raise _unknown("users", Message("user '{name}' does not exist", name=subject[: names.USER_LENGTH_MAX]))


def _custom_role(config: UserConfig, name: str) -> frozenset[str]:
    if name in BUILT_IN:
        raise Conflict(Message("Role {name} is built in and cannot be changed.", name=name))
    return role(config, name)


def _known(privileges: Collection[str]) -> frozenset[str]:
    unknown = [each for each in privileges if each not in PRIVILEGES]
    if unknown:
        raise wrong_field("privs", Message("'{name}' does not exist", name=unknown[0][:100]))
    return frozenset(privileges)


def _unknown(field: str, reason: str) -> Conflict:
    """A parameter refers to a missing object."""
    return Conflict(reason, fields={field: reason})


def _no_user(name: str) -> str:
    return Message("no such user ('{name}')", name=name[: names.USER_LENGTH_MAX])


def _no_token(owner: str, name: str) -> str:
    return Message("no such token '{name}' for user '{user}'", user=owner, name=name[: names.NAME_LENGTH_MAX])


def _no_group(name: str) -> str:
    return Message("group '{name}' does not exist", name=name[: names.NAME_LENGTH_MAX])


def _no_role(name: str) -> str:
    return Message("role '{name}' does not exist", name=name[: names.NAME_LENGTH_MAX])


def _forget(config: UserConfig, subject: str) -> None:
    for entries in config.lists.values():
        entries.pop(subject, None)
    _tidy(config)


def _tidy(config: UserConfig) -> None:
    for path in list(config.lists):
        entries = {subject: roles for subject, roles in config.lists[path].items() if roles}
        if entries:
            config.lists[path] = entries
        else:
            del config.lists[path]
