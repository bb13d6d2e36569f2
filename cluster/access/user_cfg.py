"""`user.cfg`: users, tokens, groups, pools, roles and access lists, as values; read and written as Proxmox VE does.

Lines are read in their order. A right that names a role or a token that is not there yet gives nothing, and is not
written again: what was given to a former one does not come back to life. Other lines that cannot be read, comments, and
fields beyond the known ones survive. What the lists mean is `permissions.py`, which changes make sense `edits.py`.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from typing import Literal

from cluster.access import names, text
from cluster.access.privileges import BUILT_IN, PRIVILEGES
from cluster.formats.sections import Note
from cluster.formats.text import read_text
from cluster.message import Message

PATH = "user.cfg"
EXPIRE_MAX_S = 10**15 - 1
NAME_SHOWN_MAX = 64
_STORAGE = re.compile(r"[A-Za-z][A-Za-z0-9._-]*[A-Za-z0-9]")
_GUEST = re.compile(r"0*[1-9][0-9]{0,8}")
_PATH = re.compile(r"[A-Za-z0-9._/-]+")


@dataclass(slots=True)
class Token:
    """`expire_s` is a Unix time, 0 for never. Without `privsep` a token may all that its user may."""

    expire_s: int = 0
    privsep: bool = True
    comment: str = ""
    extra: tuple[str, ...] = ()


@dataclass(slots=True)
class User:
    enabled: bool = True
    expire_s: int = 0
    firstname: str = ""
    lastname: str = ""
    email: str = ""
    comment: str = ""
    keys: str = ""
    tokens: dict[str, Token] = field(default_factory=dict)
    extra: tuple[str, ...] = ()


@dataclass(slots=True)
class Group:
    users: set[str] = field(default_factory=set)
    comment: str = ""
    extra: tuple[str, ...] = ()


@dataclass(slots=True)
class Pool:
    comment: str = ""
    guests: tuple[str, ...] = ()
    storages: tuple[str, ...] = ()
    extra: tuple[str, ...] = ()


# path → who (user, @group or user!token) → role → does it hold below the path as well?
Lists = dict[str, dict[str, dict[str, bool]]]


@dataclass(slots=True)
class UserConfig:
    """The whole file. `roles` are those of one's own; `unknown` are lines that are kept as they are; `notes` tell what
    was passed over."""

    users: dict[str, User] = field(default_factory=dict)
    groups: dict[str, Group] = field(default_factory=dict)
    pools: dict[str, Pool] = field(default_factory=dict)
    roles: dict[str, frozenset[str]] = field(default_factory=dict)
    lists: Lists = field(default_factory=dict)
    unknown: list[str] = field(default_factory=list)
    notes: list[Note] = field(default_factory=list, compare=False)

    def role(self, name: str) -> frozenset[str] | None:
        """The privileges of a role; None when there is no such role."""
        return BUILT_IN.get(name, self.roles.get(name))

    def token(self, auth_id: str) -> Token | None:
        user, name = names.split_token(auth_id)
        return self.users[user].tokens.get(name) if user in self.users else None

    def groups_of(self, user: str) -> list[str]:
        return sorted(name for name, group in self.groups.items() if user in group.users)


def parse(data: bytes) -> UserConfig:
    """Never fails. root@pam is always there, and enabled."""
    reading = _Reading(UserConfig())
    for number, line in enumerate(read_text(data, names.CODE_PAGE).lines, 1):
        reading.take(number, line)
    root = reading.config.users.setdefault(names.ROOT, User())
    root.enabled, root.expire_s = True, 0
    return reading.config


def render(config: UserConfig) -> bytes:
    """Five blocks with an empty line between them, and what is not known here below."""
    blocks = (_users(config), _groups(config), _pools(config), _roles(config), _acls(config))
    known = "\n".join("".join(f"{line}\n" for line in block) for block in blocks)
    unknown = "".join(f"{line}\n" for line in config.unknown)
    return (known + (f"\n{unknown}" if unknown else "")).encode("utf-8", "replace")


# --- reading ----------------------------------------------------------------------------------------------------------


class _Reading:
    """Line by line into `config`."""

    def __init__(self, config: UserConfig) -> None:
        self.config = config
        self._number, self._line = 0, ""
        self._in_pools: set[str] = set()
        self._kinds = {
            "user": self._user, "token": self._token, "group": self._group, "pool": self._pool, "role": self._role,
            "acl": self._acl,
        }  # fmt: skip

    def take(self, number: int, line: str) -> None:
        self._number, self._line = number, line.strip()
        kind, *fields = (field.strip() for field in line.split(":"))
        if len(fields) > 1 and fields[-1] == "":
            fields.pop()
        reader = self._kinds.get(kind.lower())
        if reader is not None:
            reader(fields)
        elif kind.startswith("#"):
            self.config.unknown.append(self._line)
        elif self._line:
            self._keep(kind)

    def _user(self, fields: list[str]) -> None:
        (name, enabled, expire, first, last, email, comment, keys), extra = _padded(fields, 8)
        expire_s = _seconds(expire)
        if not names.is_user(name) or expire_s is None:
            self._keep(expire if expire_s is None else name)
            return
        self.config.users[name] = User(
            _is_on(enabled), expire_s, text.decode(first), text.decode(last), text.decode(email),
            text.decode(comment), text.decode(keys), {}, extra,
        )  # fmt: skip

    def _token(self, fields: list[str]) -> None:
        (auth_id, expire, privsep, comment), extra = _padded(fields, 4)
        expire_s = _seconds(expire)
        user, token = names.split_token(auth_id)
        if not names.is_token(auth_id) or expire_s is None or user not in self.config.users:
            self._warn(auth_id)
            return
        self.config.users[user].tokens[token] = Token(expire_s, _is_on(privsep), text.decode(comment), extra)

    def _group(self, fields: list[str]) -> None:
        (name, members, comment), extra = _padded(fields, 3)
        if not names.is_name(name):
            self._keep(name)
            return
        group = self.config.groups.setdefault(name, Group())
        group.users |= set(self._fitting(names.is_user, members))
        group.comment, group.extra = text.decode(comment) or group.comment, extra

    def _pool(self, fields: list[str]) -> None:
        (name, comment, guests, storages), extra = _padded(fields, 4)
        if not names.is_pool(name):
            self._keep(name)
            return
        levels = name.split("/")
        for depth in range(1, len(levels)):
            self.config.pools.setdefault("/".join(levels[:depth]), Pool())
        pool = self.config.pools.setdefault(name, Pool())
        free = dict.fromkeys(each.lstrip("0") for each in self._fitting(self._is_free, guests))
        pool.guests += tuple(free)
        self._in_pools.update(free)
        pool.storages = tuple(dict.fromkeys((*pool.storages, *self._fitting(_STORAGE.fullmatch, storages))))
        pool.comment, pool.extra = text.decode(comment) or pool.comment, extra

    def _role(self, fields: list[str]) -> None:
        (name, privileges), _ = _padded(fields, 2)
        if not names.is_name(name) or name in BUILT_IN:
            self._keep(name)
            return
        known = frozenset(self._fitting(PRIVILEGES.__contains__, privileges))
        self.config.roles[name] = self.config.roles.get(name, frozenset()) | known

    def _acl(self, fields: list[str]) -> None:
        (propagate, path, who, roles), _ = _padded(fields, 4)
        if not _PATH.fullmatch(path):
            self._warn(path)
            return
        path = "/" + "/".join(part for part in path.split("/") if part)
        subjects = list(self._fitting(self._is_subject, who))
        for role in self._fitting(lambda name: self.config.role(name) is not None, roles):
            for subject in subjects:
                self.config.lists.setdefault(path, {}).setdefault(subject, {})[role] = _is_on(propagate)

    def _is_free(self, guest: str) -> bool:
        """A guest is in the first pool that names it."""
        return _GUEST.fullmatch(guest) is not None and guest.lstrip("0") not in self._in_pools

    def _is_subject(self, subject: str) -> bool:
        """Users and groups may come later: a realm makes them when they first sign in."""
        if subject.startswith("@"):
            return names.is_name(subject[1:])
        return names.is_user(subject) or (names.is_token(subject) and self.config.token(subject) is not None)

    def _fitting(self, fits: Callable[[str], object], listed: str) -> Iterator[str]:
        for each in listed.replace(",", " ").replace(";", " ").split():
            if fits(each):
                yield each
            else:
                self._warn(each)

    def _keep(self, name: str) -> None:
        self.config.unknown.append(self._line)
        self._warn(name)

    def _warn(self, name: str) -> None:
        sentence = Message("has the unknown entry {name}, which is ignored.", name=repr(name[:NAME_SHOWN_MAX]))
        self.config.notes.append(Note(self._number, sentence))


def _padded(fields: list[str], count: int) -> tuple[list[str], tuple[str, ...]]:
    return (fields + [""] * count)[:count], tuple(fields[count:])


def _is_on(flag: str) -> bool:
    """Anything but nothing and 0."""
    return flag not in ("", "0")


def _seconds(number: str) -> int | None:
    if number == "":
        return 0
    if not (number.isascii() and number.isdecimal()):
        return None
    return int(number) if len(number) <= 15 else EXPIRE_MAX_S


# --- writing ----------------------------------------------------------------------------------------------------------


def _line(kind: str, *fields: str, extra: tuple[str, ...] = ()) -> str:
    return ":".join((kind, *fields, *extra)) + ":"


def _users(config: UserConfig) -> Iterator[str]:
    for name, user in sorted(config.users.items()):
        fields = (
            str(int(user.enabled)), str(user.expire_s), text.encode(user.firstname), text.encode(user.lastname),
            text.encode_word(user.email), text.encode(user.comment), text.encode_word(user.keys),
        )  # fmt: skip
        yield _line("user", name, *fields, extra=user.extra)
        for token_name, token in sorted(user.tokens.items()):
            flags = (str(token.expire_s), str(int(token.privsep)))
            yield _line("token", f"{name}!{token_name}", *flags, text.encode(token.comment), extra=token.extra)


def _groups(config: UserConfig) -> Iterator[str]:
    for name, group in sorted(config.groups.items()):
        yield _line("group", name, ",".join(sorted(group.users)), text.encode(group.comment), extra=group.extra)


def _pools(config: UserConfig) -> Iterator[str]:
    for name, pool in sorted(config.pools.items()):
        lists = (",".join(sorted(pool.guests)), ",".join(sorted(pool.storages)))
        yield _line("pool", name, text.encode(pool.comment), *lists, extra=pool.extra)


def _roles(config: UserConfig) -> Iterator[str]:
    for name, privileges in sorted(config.roles.items()):
        yield _line("role", name, ",".join(sorted(privileges)))


def _acls(config: UserConfig) -> Iterator[str]:
    """One line for all who have the same roles on a path; what is below a path follows it at once."""
    for path, entries in sorted(config.lists.items(), key=lambda one: one[0].split("/")):
        together: dict[tuple[bool, str], list[str]] = {}
        for subject, roles in entries.items():
            for propagate in set(roles.values()) if subject != names.ROOT else ():
                same = ",".join(sorted(role for role, below in roles.items() if below is propagate))
                together.setdefault((propagate, same), []).append(subject)
        for (propagate, same), subjects in sorted(together.items()):
            yield _line("acl", str(int(propagate)), path, ",".join(sorted(subjects)), same)


def kind_of(subject: str) -> Literal["user", "group", "token"]:
    return "group" if subject.startswith("@") else "token" if "!" in subject else "user"
