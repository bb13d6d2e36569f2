"""The syntax of user, realm, group, role and token names, and of ACL paths."""

from __future__ import annotations

import re

from cluster.errors import InvalidInput
from cluster.message import Message

USER_LENGTH_MAX = 64
REALM_LENGTH_MAX = 32
NAME_LENGTH_MAX = 64
PATH_LENGTH_MAX = 256
POOL_LEVELS_MAX = 3
ROOT = "root@pam"
CODE_PAGE = "cp1252"  # the fallback encoding: Proxmox VE uses it for letters up to ÿ, as do some editors

REALM = re.compile(r"[A-Za-z][A-Za-z0-9.\-_]+")
NAME = re.compile(r"[A-Za-z0-9.\-_]+")
TOKEN = re.compile(r"[A-Za-z][A-Za-z0-9.\-_]+")
_USER = re.compile(r"(?!@)[^\s:/!,;\x00-\x20\x7f]+@[A-Za-z][A-Za-z0-9.\-_]{1,31}")
_TWO_LEVELS = {"access/groups": NAME, "access/realm": REALM}
_PLAIN = ("nodes", "storage", "vms")


def is_user(text: str) -> bool:
    """`name@realm`, without the separators of tickets and lists. The name may be an email address."""
    return 3 <= len(text) <= USER_LENGTH_MAX and text.isprintable() and _USER.fullmatch(text) is not None


def is_realm(text: str) -> bool:
    return len(text) <= REALM_LENGTH_MAX and REALM.fullmatch(text) is not None


def is_name(text: str) -> bool:
    """A group or role name."""
    return len(text) <= NAME_LENGTH_MAX and NAME.fullmatch(text) is not None


def is_pool(text: str) -> bool:
    parts = text.split("/")
    return len(parts) <= POOL_LEVELS_MAX and all(NAME.fullmatch(part) for part in parts)


def is_token_name(text: str) -> bool:
    return len(text) <= NAME_LENGTH_MAX and TOKEN.fullmatch(text) is not None


def split_token(auth_id: str) -> tuple[str, str]:
    """User and token name of `user@realm!token`; the token name is empty for a user."""
    user, _, token = auth_id.partition("!")
    return user, token


def is_self_or_token(caller: str, auth_id: str) -> bool:
    """Whether `auth_id` is the caller, or one of the caller's API tokens."""
    return caller in (auth_id, split_token(auth_id)[0])


def is_token(text: str) -> bool:
    user, bang, token = text.partition("!")
    return bool(bang) and is_user(user) and is_token_name(token)


def realm_of(user: str) -> str:
    return user.rpartition("@")[2]


def clean_path(text: str) -> str:
    """Normalizes an ACL path. Raises InvalidInput."""
    parts = [part for part in text.split("/") if part]
    if not text.startswith("/") or len(text) > PATH_LENGTH_MAX or not _is_object(parts):
        reason = Message("must be an ACL path, like /nodes/alpha")
        raise InvalidInput(f"Invalid ACL path {text[:PATH_LENGTH_MAX]!r}.", fields={"path": reason})
    return "/" + "/".join(parts)


def _is_object(parts: list[str]) -> bool:
    if not all(NAME.fullmatch(part) and part not in (".", "..") for part in parts):
        return False
    if not parts:
        return True
    head, rest = parts[0], parts[1:]
    if head == "access":
        below = _TWO_LEVELS.get("/".join(parts[:2]))
        return not rest or (
            below is not None and (len(rest) == 1 or (len(rest) == 2 and bool(below.fullmatch(rest[1]))))
        )
    if head == "pool":
        return len(rest) <= POOL_LEVELS_MAX
    if head == "mapping":
        return len(rest) <= 2
    if head == "sdn":
        return len(rest) <= 4
    return head in _PLAIN and len(rest) <= 1
