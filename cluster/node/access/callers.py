"""Verifies that a request's `user` matches the ticket or API token sent with it.

The site is one process for all users, so the daemon does not trust the name alone. Root's own programs need no ticket,
and `HeldRights` is open to any client of the socket.
"""

from __future__ import annotations

import hashlib
from collections import OrderedDict
from collections.abc import Callable

from cluster.access.names import is_token
from cluster.control.access_requests import HeldRights
from cluster.control.request import Request
from cluster.errors import Forbidden, Unauthenticated
from cluster.message import Message
from cluster.node.access.rights import Rights
from cluster.node.access.tickets import TICKET_LIFETIME_S, Ticket
from cluster.secret import Secret

CACHED_MAX = 1024
UNPROVED = "The request does not carry a ticket or API token of its user."

Verified = tuple[str, float]  # the user, and the expiry time


class Callers:
    """Verified credentials are cached until one of the objects that `state` returns is replaced."""

    def __init__(
        self,
        ticket: Callable[[str], Ticket],
        token: Callable[[str], str],
        rights: Rights,
        state: Callable[[], tuple[object, ...]],
        now_s: Callable[[], float],
    ) -> None:
        self._ticket, self._token, self._rights, self._state, self._now_s = ticket, token, rights, state, now_s
        self._seen: tuple[object, ...] = ()
        self._cache: OrderedDict[bytes, Verified] = OrderedDict()

    def admit(self, request: Request, by: Secret, trusted: bool) -> None:
        """Raises Forbidden for another user's credential, and Unauthenticated for an invalid one."""
        user = getattr(request, "user", None)
        if user is None or isinstance(request, HeldRights) or (trusted and not by):
            return
        if not by or self.who(by) != user:
            raise Forbidden(UNPROVED)

    def who(self, by: Secret) -> str:
        """The user of a ticket, or a token as `user@realm!name`. Raises Unauthenticated."""
        state = self._state()
        if len(state) != len(self._seen) or any(one is not other for one, other in zip(state, self._seen, strict=True)):
            self._seen = state
            self._cache.clear()
        key = hashlib.sha256(by.reveal().encode("utf-8", "surrogatepass")).digest()
        found = self._cache.get(key)
        if found is None:
            found = self._cache[key] = self._verify(by.reveal())
            while len(self._cache) > CACHED_MAX:
                self._cache.popitem(last=False)
        user, until_s = found
        if self._now_s() > until_s or not self._rights.is_active(user):
            del self._cache[key]
            raise Unauthenticated(Message("The ticket has expired. Sign in again."))
        return user

    def _verify(self, text: str) -> Verified:
        if not text.startswith("PVE:") and is_token(text.partition("=")[0].partition(" ")[0]):
            return self._token(text), float("inf")
        ticket = self._ticket(text)
        return ticket.user, ticket.issued_s + TICKET_LIFETIME_S
