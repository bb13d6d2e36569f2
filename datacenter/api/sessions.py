"""/access/sessions: who is signed in from where, and ending it. Quire's own; other clients do not know it."""

from __future__ import annotations

from cluster.control import session_requests
from datacenter.api.endpoint import Endpoint, Parameters, Row
from datacenter.api.pass_through import asks
from datacenter.api.permission import Within
from datacenter.api.types import FactorId, Flag, TicketOrPassword, UserId
from datacenter.api.users import confirmation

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


class SessionRow(Row, kw_only=True):
    id: str
    user: str
    started: int
    address: str
    node: str
    issued: int
    current: Flag


ENDPOINTS: tuple[Endpoint, ...] = (
    Endpoint(
        "GET", "/access/sessions", "List the sessions of a user, newest first.", asks(session_requests.SessionList), MAY, Whose,
        list[SessionRow],
    ),
    Endpoint("DELETE", "/access/sessions", "End all sessions of a user.", asks(session_requests.SessionEndAll), MAY, EndedAll),
    Endpoint("DELETE", "/access/sessions/{id}", "End a session.", asks(session_requests.SessionEnd), MAY, OneSession),
)  # fmt: skip
