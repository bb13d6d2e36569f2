"""Obtains a ticket and its CSRF token for a browser: from a password, a second factor or an earlier ticket."""

from __future__ import annotations

import json
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any
from urllib.parse import unquote

from cluster.control.session_requests import Login, RenewAfterJoin, TicketRow
from cluster.errors import QuireError
from cluster.secret import Secret
from datacenter import gateway
from datacenter.access import cookie, tickets
from datacenter.access.sign_in import SignedIn


@dataclass(frozen=True, slots=True)
class Fresh:
    """`csrf` is sent in the page, and the ticket in an HttpOnly cookie."""

    username: str
    ticket: Secret
    csrf: Secret


@dataclass(frozen=True, slots=True)
class Half:
    """A partial ticket: the password was correct, and a second factor is required."""

    username: str
    ticket: str = field(repr=False)

    @property
    def asked(self) -> dict[str, Any]:
        """The available factors: `totp` and `recovery` if true, and `webauthn` with its request options."""
        try:
            factors = json.loads(unquote(self.ticket.split(":")[1].removeprefix("!tfa!")))
        except (ValueError, IndexError):
            return {}
        return factors if isinstance(factors, dict) else {}


async def from_password(username: str, password: str, address: str, origin: str) -> Fresh | Half:
    """`origin` is this site, as https://host:port. Raises Unauthenticated, Busy, Unavailable."""
    login = Login(username, Secret(password), address, origin=origin)
    response = await gateway.call(login, gateway.PASSWORD_TIMEOUT_S)
    return Half(response["username"], response["ticket"]) if response.get("NeedTFA") else _fresh(response)


async def from_second_factor(half: Half, code: str, key_response: str, address: str) -> Fresh:
    """`code` is a TOTP code or a recovery code."""
    kind = "webauthn" if key_response else "totp" if code.isdecimal() else "recovery"
    proof = f"{kind}:{key_response or code}"
    login = Login(half.username, Secret(proof), address, Secret(half.ticket))
    return _fresh(await gateway.call(login, gateway.PASSWORD_TIMEOUT_S))


async def from_ticket(user: SignedIn) -> Fresh:
    """Raises Unauthenticated if the ticket is no longer valid."""
    return _fresh(await gateway.call(Login(username=user.username, password=user.ticket)))


async def after_join(cookies: Mapping[str, str]) -> Fresh | None:
    """Exchanges a ticket from before the node joined a cluster; None if the browser has no such ticket."""
    for ticket in cookie.all_of(cookies):
        try:
            fresh = _fresh(await gateway.call(RenewAfterJoin(ticket=ticket)))
        except QuireError:
            continue
        tickets.forget_all()
        return fresh
    return None


def _fresh(result: TicketRow) -> Fresh:
    return Fresh(result["username"], Secret(result["ticket"]), Secret(result["CSRFPreventionToken"]))
