"""Handlers and permission checks for existing sessions: verify a ticket or a CSRF token, list and end sessions."""

from __future__ import annotations

import time
from collections.abc import Callable
from dataclasses import dataclass

from cluster.control import session_requests as requests
from cluster.node.access import require, tickets
from cluster.node.access.confirmation import Confirmation
from cluster.node.access.keys import Keys
from cluster.node.access.rights import Rights
from cluster.node.access.sessions import SessionRegistry
from cluster.node.access.user_checks import demand_manager, no_token
from cluster.node.dispatch import handles


def _may_manage(rights: Rights, request: requests.SessionList | requests.SessionEndAll) -> None:
    no_token(rights, request)
    if request.userid is not None and request.userid != request.user:
        demand_manager(rights, request.user, request.userid)


@dataclass(frozen=True)
class SessionHandlers:
    sessions: SessionRegistry
    verify: Callable[[str], tickets.Ticket]
    keys: Keys
    rights: Rights
    confirmation: Confirmation

    @handles(requests.CheckTicket, require.no_user)
    async def check_ticket(self, request: requests.CheckTicket) -> requests.ValidTicket:
        ticket = self.verify(request.ticket.reveal())
        return {"username": ticket.user, "issued_s": ticket.issued_s}

    @handles(requests.CheckCsrf, require.no_user)
    async def check_csrf(self, request: requests.CheckCsrf) -> None:
        tickets.verify_csrf_token(self.keys.csrf(), request.token.reveal(), request.username, time.time())

    @handles(requests.SignOut, require.no_user)
    async def sign_out(self, request: requests.SignOut) -> None:
        await self.sessions.end_ticket(self.verify(request.ticket.reveal()))

    @handles(requests.SessionList, _may_manage)
    async def list_sessions(self, request: requests.SessionList) -> list[requests.SessionRow]:
        own = self.verify(request.ticket.reveal()) if request.ticket else None
        return self.sessions.listing(request.userid or request.user, own)

    @handles(requests.SessionEnd, no_token)
    async def end(self, request: requests.SessionEnd) -> None:
        if (owner := self.sessions.user_of(request.id)) != request.user:
            demand_manager(self.rights, request.user, owner)
        await self.sessions.end(request.id, request.user)

    @handles(requests.SessionEndAll, _may_manage)
    async def end_all(self, request: requests.SessionEndAll) -> None:
        await self.confirmation.in_browser(request, request.confirmation_password)
        await self.sessions.end_all(request.userid or request.user, request.user)
