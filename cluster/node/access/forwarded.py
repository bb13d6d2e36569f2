"""Dates the ticket and the CSRF token of a forwarded API call by the clock of the node that will verify them."""

from __future__ import annotations

import time
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from urllib.parse import quote, unquote

from cluster.node.access import tickets
from cluster.node.access.keys import Keys
from cluster.node.access.sessions import SessionRegistry

COOKIE, CSRF_HEADER = "PVEAuthCookie=", "CSRFPreventionToken"
TOLERATED_S = 60


@dataclass(frozen=True)
class ForwardedCredentials:
    verify: Callable[[str], tickets.Ticket]
    sessions: SessionRegistry
    keys: Keys

    def redated(self, headers: Mapping[str, str], ahead_s: int) -> dict[str, str]:
        """The new ticket goes only to a member, which has the signing key anyway. Raises Unauthenticated."""
        cookie = headers.get("Cookie", "")
        if abs(ahead_s) <= TOLERATED_S or not cookie.startswith(COOKIE):
            return dict(headers)
        user, now_s = self.verify(unquote(cookie.removeprefix(COOKIE))).user, int(time.time()) + ahead_s
        ticket = self.sessions.issue(user, self.sessions.unrevoked_s(user, now_s))
        redated = {**headers, "Cookie": COOKIE + quote(ticket, safe="")}
        if CSRF_HEADER in headers:  # the site has verified the caller's
            redated[CSRF_HEADER] = tickets.issue_csrf_token(self.keys.csrf(), user, now_s)
        return redated
