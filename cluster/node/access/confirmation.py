"""Requires the caller's password again before a change that outlasts the session, such as a new API token.

This stops a hijacked browser session from gaining permanent access. API clients follow Proxmox VE's rules instead: only
some changes need a confirmation, and none by root@pam.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Protocol

from cluster.access.names import ROOT, realm_of
from cluster.errors import InvalidInput, Unauthenticated
from cluster.formats.sections import Section
from cluster.message import Message
from cluster.node.access.sign_in import SignIn
from cluster.secret import Secret

FIELD = "confirmation-password"


class Confirmable(Protocol):
    user: str
    address: str
    in_browser: bool


class Confirmation:
    """The methods raise InvalidInput, Busy or Unavailable."""

    def __init__(self, sign_in: SignIn, realms: Callable[[], Mapping[str, Section]]) -> None:
        self._sign_in, self._realms = sign_in, realms

    async def of_account(self, request: Confirmable, password: Secret | None, field: str = FIELD) -> None:
        """For changes that Proxmox VE's API also confirms."""
        await self._check(request, password, field, is_required=request.in_browser or request.user != ROOT)

    async def in_browser(self, request: Confirmable, password: Secret | None) -> None:
        """For changes that only a browser session has to confirm."""
        await self._check(request, password, FIELD, is_required=request.in_browser)

    async def _check(self, request: Confirmable, password: Secret | None, field: str, *, is_required: bool) -> None:
        if password:
            try:
                await self._sign_in.confirm(request.user, password.reveal(), request.address)
            except Unauthenticated:
                reason = Message("is not your password")
                raise InvalidInput(Message("Your password is incorrect."), fields={field: reason}) from None
        elif is_required and not self._has_no_password(request.user):
            raise InvalidInput(Message("Enter your password to confirm."), fields={field: Message("is required")})

    def _has_no_password(self, user: str) -> bool:
        realm = self._realms().get(realm_of(user))
        return realm is not None and realm.kind == "openid"
