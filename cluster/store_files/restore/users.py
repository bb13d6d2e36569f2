"""Restores `user.cfg` without making a credential valid again.

Passwords, token secrets and second factors are in files that are never restored. The rules here close the ways in
which `user.cfg` alone could revive one.
"""

from __future__ import annotations

from collections.abc import Callable

from cluster.access import hashes, tfa, user_cfg
from cluster.access.user_cfg import User, UserConfig
from cluster.errors import InvalidInput
from cluster.message import Message
from cluster.store_files import guest_rights
from cluster.store_files.guest_rights import GuestRights
from cluster.store_files.restore.draft import Draft

PATH = user_cfg.PATH


def restored(draft: Draft, data: bytes) -> bytes:
    current, users = user_cfg.parse(draft.read(PATH) or b""), user_cfg.parse(data)
    passwords = {f"{name}@pve" for name in hashes.parse_shadow(draft.read(hashes.SHADOW) or b"").of}
    secrets = set(hashes.parse_tokens(draft.read(hashes.TOKENS) or b"").of)
    if returning := sorted(users.users.keys() - current.users.keys()):
        had_factor, has_factor = _has_factor(draft.past.read(tfa.PATH)), _has_factor(draft.read(tfa.PATH))
        for name in returning:
            user = users.users[name]
            is_weaker = (had_factor(name) or _has_legacy_keys(user)) and not has_factor(name)
            _admit_user(draft, name, user, is_weaker=is_weaker, has_password=name in passwords)
    for name, user in users.users.items():
        if name in current.users:
            user.keys = current.users[name].keys
        _limit_tokens(draft, name, user, current, secrets)
    pools = {each: guest_rights.of(current, each).pool for each in draft.later_guests}
    kept = {each: GuestRights(guest_rights.acl_of(users, each), pool) for each, pool in pools.items()}
    users = guest_rights.applied_to_all(users, kept)
    if users == user_cfg.parse(data):
        return data
    # Parsing drops the permissions of the tokens that were left out.
    return user_cfg.render(user_cfg.parse(user_cfg.render(users)))


def _admit_user(draft: Draft, name: str, user: User, *, is_weaker: bool, has_password: bool) -> None:
    if _has_legacy_keys(user):
        user.keys = ""
    if not user.enabled:
        return
    if is_weaker:
        reason = Message("User {name} returns disabled, because the user's second factor was deleted.", name=name)
    elif has_password and draft.scope != PATH:  # the user was removed from this file alone
        reason = Message(
            "User {name} returns disabled, because the old password would work again. To accept that, enable the user.",
            name=name,
        )
    else:
        return
    user.enabled = False
    draft.skip(PATH, reason)


def _limit_tokens(draft: Draft, name: str, user: User, current: UserConfig, secrets: set[str]) -> None:
    for token_name, token in list(user.tokens.items()):
        auth_id = f"{name}!{token_name}"
        existing = current.token(auth_id)
        if existing is None and auth_id in secrets and draft.scope != PATH:
            del user.tokens[token_name]
            reason = Message(
                "API token {name} is left out, because its old secret would work again. To accept that, restore "
                "user.cfg on its own.",
                name=auth_id,
            )
            draft.skip(PATH, reason)
        elif existing and existing.expire_s and not 0 < token.expire_s <= existing.expire_s:
            token.expire_s = existing.expire_s
            draft.skip(PATH, Message("API token {name} keeps its current expiry date.", name=auth_id))


def _has_legacy_keys(user: User) -> bool:
    """TOTP secrets in `user.cfg` itself. `x` only means that they are in `priv/tfa.cfg`."""
    return user.keys.partition("!")[0] not in ("", "x")


def _has_factor(data: bytes | None) -> Callable[[str], bool]:
    try:
        factors = tfa.parse(data or b"")
    except InvalidInput:
        return lambda _name: True  # a damaged file could hide anyone's second factor
    return lambda name: bool(factors.kinds(name))
