"""/access/sessions: list and end sessions. Specific to Quire."""

from __future__ import annotations

from cluster.control.session_requests import SessionEnd, SessionEndAll, SessionList, SessionRow
from datacenter.api.access.users import confirmation
from datacenter.api.endpoint import Endpoint, Parameters
from datacenter.api.pass_through import asks
from datacenter.api.permission import Within
from datacenter.api.types import FactorId, TicketOrPassword, UserId

MAY = Within(
    "The caller is the user, or has User.Modify on /access/groups or on one of the user's groups. API tokens"
    " are not allowed."
)


class Whose(Parameters, kw_only=True):
    userid: UserId | None = None


class EndedAll(Whose, kw_only=True):
    confirmation_password: TicketOrPassword | None = confirmation()


class OneSession(Parameters, kw_only=True):
    id: FactorId


ENDPOINTS: tuple[Endpoint, ...] = (
    Endpoint(
        "GET", "/access/sessions", "List the sessions of a user, newest first.", asks(SessionList), MAY, Whose,
        list[SessionRow],
    ),
    Endpoint("DELETE", "/access/sessions", "End all sessions of a user.", asks(SessionEndAll), MAY, EndedAll),
    Endpoint("DELETE", "/access/sessions/{id}", "End a session.", asks(SessionEnd), MAY, OneSession),
)  # fmt: skip
