"""Records sessions in `priv/sessions.cfg`, and ends them cluster-wide.

New and renewed sessions are written in batches, and not at all on a read-only node. The end of a session is committed
before the request returns.
"""

from __future__ import annotations

import asyncio
import logging
import secrets
from collections import deque
from collections.abc import Callable
from functools import partial

from cluster.access import credentials, edits
from cluster.access.names import ROOT, split_token
from cluster.access.sessions import Sessions
from cluster.control.access_requests import flag
from cluster.control.session_requests import SessionRow
from cluster.errors import NotFound, QuireError, Unauthenticated
from cluster.message import Message
from cluster.node.access.directory import Directory, Draft
from cluster.node.access.tickets import CLOCK_SKEW_S, TICKET_LIFETIME_S, Ticket, TicketKeys

TOGETHER_S = 1.0
WAITING_MAX = 256
AHEAD_S_MAX = 60
RECENT_S = 3 * AHEAD_S_MAX
MARGIN_S = 2
ENDED = Message("This session has ended. Sign in again.")
UNKNOWN = Message("There is no such session, or it has ended.")

log = logging.getLogger(__name__)

Edit = Callable[[Sessions], None]


class SessionRegistry:
    def __init__(
        self, directory: Directory, node: str, keys: Callable[[], TicketKeys], now_s: Callable[[], float]
    ) -> None:
        self._directory, self._node, self._keys, self._now_s = directory, node, keys, now_s
        self._waiting: list[Edit] = []
        self._given: deque[tuple[str, int]] = deque(maxlen=WAITING_MAX)
        self._writing: asyncio.Task[None] | None = None

    def verify(self, text: str) -> Ticket:
        """Raises Unauthenticated for an invalid, expired or revoked ticket."""
        sessions = self._directory.sessions()
        ticket = self._keys().verify(text, self._now_s(), sessions.ended)
        if sessions.is_ended(ticket.user, ticket.issued_s, ticket.bound_s):
            raise Unauthenticated(ENDED)
        return ticket

    def issue(self, user: str, issued_s: int) -> str:
        return self._keys().issue(user, issued_s, self._directory.sessions().ended.get(user))

    def issue_at_s(self, user: str) -> int:
        """The issue time for a new ticket. It identifies the ticket, so it must differ from that of the user's revoked
        and recent tickets."""
        now_s = int(self._now_s())
        at_s = self.unrevoked_s(user, now_s)
        while (user, at_s) in self._given and at_s < now_s + AHEAD_S_MAX:
            at_s = self.unrevoked_s(user, at_s + 1)
        self._given.append((user, at_s))
        return at_s

    def unrevoked_s(self, user: str, from_s: int) -> int:
        """The first valid issue time. Skips a recent end of all sessions, because 0.4.0 rejects bound tickets."""
        sessions = self._directory.sessions()
        ended_s, at_s = sessions.ended.get(user), from_s
        if ended_s is not None and 0 <= ended_s - from_s < RECENT_S:
            at_s = ended_s + 1
        while sessions.is_ended(user, at_s, ended_s):
            at_s += 1
        return at_s

    def begun(self, user: str, issued_s: int, address: str) -> None:
        session_id = secrets.token_hex(8)
        self._later(lambda sessions: sessions.begin(session_id, user, issued_s, address, self._node))

    def renewed(self, user: str, former_s: int, issued_s: int) -> None:
        self._later(lambda sessions: sessions.renew(user, former_s, issued_s))

    def listing(self, user: str, own: Ticket | None) -> list[SessionRow]:
        sessions = self._directory.sessions()
        current = sessions.find(own.user, own.issued_s) if own is not None else None
        rows: list[SessionRow] = [
            {"id": each, **one, "current": flag(each == current)}
            for each, one in sessions.of.items()
            if one["user"] == user
        ]
        return sorted(rows, key=lambda row: -row["started"])

    def user_of(self, session_id: str) -> str:
        found = self._directory.sessions().of.get(session_id)
        if found is None:
            raise NotFound(UNKNOWN)
        return found["user"]

    async def end(self, session_id: str, by: str) -> None:
        def edit(draft: Draft) -> None:
            if not draft.sessions.end(session_id):
                raise NotFound(UNKNOWN)

        await self._directory.change(edit, user=by)

    async def end_ticket(self, ticket: Ticket) -> None:
        await self._directory.change(
            lambda draft: draft.sessions.end_ticket(ticket.user, ticket.issued_s), user=ticket.user
        )

    async def end_all(self, user: str, by: str) -> None:
        await self._directory.change(lambda draft: self.end_in(draft, user), user=by)

    def end_in(self, draft: Draft, user: str) -> None:
        """Ends a user's sessions as part of a larger change."""
        name = split_token(user)[0]
        draft.sessions.end_all(name, self.issued_until_s(name))

    def issued_until_s(self, user: str | None = None) -> int:
        """A bound for the issue times of this user's tickets, or of anyone's. They may be slightly ahead."""
        given = [at_s for each, at_s in self._given if user in (None, each)]
        return max([int(self._now_s()) + MARGIN_S, *given])

    def _later(self, edit: Edit) -> None:
        if len(self._waiting) < WAITING_MAX:
            self._waiting.append(edit)
        if self._writing is None or self._writing.done():
            self._writing = asyncio.get_running_loop().create_task(self._write())

    async def _write(self) -> None:
        while self._waiting:
            await asyncio.sleep(TOGETHER_S)
            edits, self._waiting = self._waiting, []
            try:
                await self._directory.change(partial(self._apply, edits), user=ROOT, door="node")
            except QuireError as error:
                log.info("New sessions cannot be recorded: %s", error.message)

    def _apply(self, edits: list[Edit], draft: Draft) -> None:
        draft.sessions.prune(int(self._now_s()) - TICKET_LIFETIME_S - CLOCK_SKEW_S, self._keys().ids)
        for edit in edits:
            edit(draft.sessions)

    async def close(self) -> None:
        if self._writing is not None:
            self._writing.cancel()
            await asyncio.gather(self._writing, return_exceptions=True)


def delete_user(draft: Draft, sessions: SessionRegistry, userid: str) -> None:
    """Also deletes the user's password, tokens, second factors and sessions. Raises NotFound, Conflict for root@pam."""
    edits.remove_user(draft.users, userid)
    credentials.revoke(draft, userid, sessions.issued_until_s(userid))
