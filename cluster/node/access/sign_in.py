"""Checks the credentials of a sign-in: a password or a valid ticket, then any second factor.

An unknown user, a disabled user and a wrong password all get the same error, after the same amount of work.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from typing import Protocol

from cluster.access.names import ROOT, is_user
from cluster.errors import Unauthenticated
from cluster.message import Message
from cluster.node.access.passwords import Passwords
from cluster.node.access.rights import Rights
from cluster.node.access.throttle import Throttle
from cluster.node.access.tickets import Ticket

REFUSED = Message("Incorrect user name or password.")


class Factors(Protocol):
    async def check(self, user: str, partial: str, answer: str) -> None: ...


class SignIn:
    """`report_failure` passes a failure on to the other nodes' throttles. Methods raise Unauthenticated, Busy or
    Unavailable."""

    def __init__(
        self,
        passwords: Passwords,
        factors: Factors,
        throttle: Throttle,
        rights: Rights,
        verify: Callable[[str], Ticket],
        sleep: Callable[[float], Awaitable[None]],
        report_failure: Callable[[tuple[str, ...]], None],
    ) -> None:
        self._passwords, self._factors, self._throttle, self._rights = passwords, factors, throttle, rights
        self._verify, self._sleep, self._report_failure = verify, sleep, report_failure

    async def login(self, username: str, password: str, address: str = "") -> Ticket | None:
        """Returns the ticket if a valid one was passed as the password."""
        ticket = self._ticket_for(username, password) if password.startswith("PVE:") else None
        if ticket is None:
            await self.confirm(username, password, address)
        return ticket

    async def confirm(self, username: str, password: str, address: str = "") -> None:
        """Checks the password of an active user."""
        user = username if is_user(username) else "nobody"
        await self._wait(user, address)
        right = await self._passwords.check(user, password)
        if not right or user != username or not self._rights.is_active(user):
            self._failed(user, address)
            raise Unauthenticated(REFUSED)
        self._throttle.succeeded(user, address)

    async def finish(self, username: str, partial: str, answer: str, address: str = "") -> None:
        """Checks the second factor for a partial ticket."""
        user = username if is_user(username) else "nobody"
        await self._wait(user, address)
        try:
            await self._factors.check(user, partial, answer)
            if not self._rights.is_active(user):
                raise Unauthenticated(REFUSED)
        except Unauthenticated:
            self._failed(user, address)
            raise
        self._throttle.succeeded(user, address)

    async def _wait(self, user: str, address: str) -> None:
        wait_s = self._throttle.wait_s(user, address)
        if wait_s > 0:
            await self._sleep(wait_s)

    def _failed(self, user: str, address: str) -> None:
        self._report_failure(self._throttle.failed(user, address))

    def _ticket_for(self, username: str, text: str) -> Ticket | None:
        """A user's ticket renews itself. A ticket of root@pam is accepted for any user."""
        try:
            ticket = self._verify(text)
        except Unauthenticated:
            return None
        is_accepted = ticket.user in (username, ROOT) and is_user(username) and self._rights.is_active(username)
        return ticket if is_accepted else None
