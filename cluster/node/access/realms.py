"""Checks a password in its user's realm: PAM, the hashes in the store, or a directory server.

An unknown user or realm takes as long as a wrong password. `sign_in.py` checks whether the user is enabled.
"""

from __future__ import annotations

import logging
import secrets
from unicodedata import normalize

from cluster.access.names import is_user, realm_of
from cluster.errors import InvalidInput, QuireError, wrong_field
from cluster.formats.sections import Section
from cluster.message import Message
from cluster.node.access import ldap, secret_hashes
from cluster.node.access.directory import Directory, Draft
from cluster.node.access.passwords import HASHES_AT_ONCE, BoundedPool, Passwords, is_acceptable
from cluster.secret import Secret

LDAP_AT_ONCE = 4
PASSWORD_LENGTH_MIN = 8
PASSWORD_LENGTH_MAX = 64

log = logging.getLogger(__name__)


class RealmPasswords:
    """`host` checks the realm `pam`."""

    def __init__(self, host: Passwords, directory: Directory) -> None:
        self._host, self._directory = host, directory
        self._hashing = BoundedPool(HASHES_AT_ONCE)
        self._binding = BoundedPool(LDAP_AT_ONCE)

    async def check(self, user: str, password: str) -> bool:
        """Raises Busy, Unavailable."""
        realm = self._directory.realms().get(realm_of(user))
        if realm is None or realm.kind not in ("pam", "ldap", "ad"):
            return await self._compare(user, password)
        # PAM and directory servers compare bytes, so try both the composed form and the password as typed.
        for form in dict.fromkeys((normalize("NFC", password), password)):
            check = self._host.check(user, form) if realm.kind == "pam" else self._bind(realm, user, form)
            if await check:
                return True
        return False

    async def check_connection(self, realm: Section, password: Secret | None) -> None:
        """`password` replaces the stored bind password. Raises InvalidInput, Busy, Unavailable."""
        if realm.kind not in ("ldap", "ad"):
            raise wrong_field("check-connection", Message("applies only to LDAP and Active Directory realms"))
        stored, authorities = credentials(self._directory, realm)
        secret = stored if password is None else password.reveal().encode()
        await self._binding.run(ldap.check_connection, dict(realm.properties), secret, authorities)

    async def hashed(self, user: str, password: str) -> str:
        """The hash to store for a new password. Raises InvalidInput, Busy."""
        if realm_of(user) != "pve":
            reason = Message("is managed by the user's realm")
            raise InvalidInput(Message("The password cannot be set here."), fields={"password": reason})
        password = normalize("NFC", password)
        if not is_acceptable(password) or not PASSWORD_LENGTH_MIN <= len(password) <= PASSWORD_LENGTH_MAX:
            reason = Message("must be 8 to 64 characters")
            raise InvalidInput(Message("The password is invalid."), fields={"password": reason})
        return await self._hashing.run(secret_hashes.new, password)

    async def _compare(self, user: str, password: str) -> bool:
        name = user.rpartition("@")[0]
        stored = self._directory.shadow().of.get(name) if realm_of(user) == "pve" else None
        if stored is None or not is_acceptable(password):
            await self._hashing.run(secret_hashes.is_right, secret_hashes.NOBODYS, "-")
            return False
        right = await self._hashing.run(secret_hashes.is_right, stored, password)
        if right and secret_hashes.is_old(stored):
            await self._upgrade(user, password, stored)
        return right

    async def _upgrade(self, user: str, password: str, old: str) -> None:
        """Replaces an outdated hash. On a read-only node, the sign-in succeeds anyway."""
        name, new = user.rpartition("@")[0], await self._hashing.run(secret_hashes.new, password)

        def edit(draft: Draft) -> None:
            if draft.shadow.of.get(name) == old:
                draft.shadow.of[name] = new

        try:
            await self._directory.change(edit, user=user, door="node")
        except QuireError as error:
            log.info("An old password hash stays until it can be replaced: %s", error.message)

    async def _bind(self, section: Section, user: str, password: str) -> bool:
        """For an unknown user, a random name is sent instead, so that the timing is the same."""
        secret, authorities = credentials(self._directory, section)
        is_known = is_acceptable(password) and is_user(user) and user in self._directory.users().users
        if not is_known:
            user, password = f"{secrets.token_hex(16)}@{section.name}", "-"
        name, settings = user.rpartition("@")[0], dict(section.properties)
        return await self._binding.run(ldap.is_right, settings, section.kind, secret, name, password, authorities)


def credentials(directory: Directory, realm: Section) -> tuple[bytes, bytes | None]:
    """The realm's bind password, and its CA certificates if they are in the store."""
    trusted = ldap.authorities_path(realm.properties)
    secret = directory.read(ldap.secret_path(realm.name)) or b""
    return secret, directory.read(trusted) if trusted else None


def put_hash(draft: Draft, user: str, stored: str) -> None:
    draft.shadow.of[user.rpartition("@")[0]] = stored
