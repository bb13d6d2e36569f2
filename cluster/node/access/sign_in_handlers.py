"""Handlers that issue tickets: for a password, a second factor, an OpenID Connect code or an earlier ticket."""

from __future__ import annotations

import time
from collections.abc import Mapping
from dataclasses import dataclass

from cluster.access import claimed_groups, domains, edits
from cluster.access.names import realm_of
from cluster.access.user_cfg import User
from cluster.control.realm_requests import OpenIdAddress, OpenIdLogin
from cluster.control.session_requests import Login, RenewAfterJoin, TicketRow
from cluster.errors import Unauthenticated
from cluster.node.access import require, tickets
from cluster.node.access.directory import Directory, Draft
from cluster.node.access.keys import Keys
from cluster.node.access.openid import OpenId
from cluster.node.access.rights import Rights
from cluster.node.access.second_factor import FactorCheck
from cluster.node.access.sessions import SessionRegistry
from cluster.node.access.sign_in import REFUSED, SignIn
from cluster.node.dispatch import handles
from cluster.node.events.cluster_log import ClusterLog
from cluster.node.status.publisher import Publisher

SAME_TICKET_S = 900  # a younger ticket is not replaced, because every page load requests a renewal
CLAIM_LENGTH_MAX = 256


@dataclass(frozen=True)
class SignInHandlers:
    directory: Directory
    rights: Rights
    sign_in: SignIn
    factors: FactorCheck
    openid: OpenId
    sessions: SessionRegistry
    keys: Keys
    former_keys: tickets.FormerKeys
    publisher: Publisher
    cluster_log: ClusterLog

    @handles(Login, require.no_user)
    async def login(self, request: Login) -> TicketRow:
        password = request.password.reveal()
        user = domains.spelled(self.directory.realms(), self.directory.users().users, request.username)
        if request.ticket:
            await self.sign_in.finish(user, request.ticket.reveal(), password, request.address)
        elif (ticket := await self.sign_in.login(user, password, request.address)) is None:
            if partial := self.factors.challenge(user, "" if request.verify else request.origin):
                if request.verify:
                    raise Unauthenticated(REFUSED)
                return {"username": user, "ticket": partial, "CSRFPreventionToken": self._csrf(user), "NeedTFA": 1}
        elif ticket.user == user and not request.verify:
            return self._response(user, self._renew(ticket, password))
        if request.verify:
            return {"username": user, "cap": self.rights.capabilities(user)}
        self.cluster_log.write(f"successful auth for user '{user}'", user=user, tag="web")
        return self._start_session(user, request.address)

    @handles(RenewAfterJoin, require.no_user)
    async def renew_after_join(self, request: RenewAfterJoin) -> TicketRow:
        user = self.former_keys.user_of(request.ticket.reveal())
        self.rights.demand_active(user)
        return self._start_session(user, "")

    @handles(OpenIdAddress, require.no_user)
    async def openid_url(self, request: OpenIdAddress) -> str:
        return await self.openid.address(request.realm, request.redirect_url)

    @handles(OpenIdLogin, require.no_user)
    async def openid_login(self, request: OpenIdLogin) -> TicketRow:
        directory = self.directory
        user, claims = await self.openid.claims(request.state, request.code, request.redirect_url)

        def create(draft: Draft) -> None:
            edits.add_user(draft.users, user, _new_user(claims), ())
            self.sessions.end_in(draft, user)  # of an earlier user with this ID

        if user not in directory.users().users and self.openid.creates_users(user):
            await directory.change(create, user=user)
        self.rights.demand_active(user)
        realm = directory.realms()[realm_of(user)]
        if "groups-claim" in realm.properties:
            await directory.change(
                lambda draft: claimed_groups.join(draft.users, realm, user, claims), user=user, essential=True
            )
        self.cluster_log.write(f"successful auth for user '{user}'", user=user, tag="web")
        return self._start_session(user, request.address)

    def _start_session(self, user: str, address: str) -> TicketRow:
        issued_s = self.sessions.issue_at_s(user)
        self.sessions.begun(user, issued_s, address)
        return self._response(user, self.sessions.issue(user, issued_s))

    def _renew(self, ticket: tickets.Ticket, text: str) -> str:
        if time.time() - ticket.issued_s < SAME_TICKET_S:
            return text
        issued_s = self.sessions.issue_at_s(ticket.user)
        self.sessions.renewed(ticket.user, ticket.issued_s, issued_s)
        return self.sessions.issue(ticket.user, issued_s)

    def _response(self, user: str, ticket: str) -> TicketRow:
        cap, state = self.rights.capabilities(user), self.publisher.state
        row = TicketRow(username=user, cap=cap, ticket=ticket, CSRFPreventionToken=self._csrf(user))
        if state is not None and state.name and self.rights.may(user, "/", "Sys.Audit"):
            row["clustername"] = state.name
        return row

    def _csrf(self, user: str) -> str:
        return tickets.issue_csrf_token(self.keys.csrf(), user, time.time())


def _new_user(claims: Mapping[str, object]) -> User:
    texts = (str(claims.get(key) or "")[:CLAIM_LENGTH_MAX] for key in ("given_name", "family_name", "email"))
    first, last, email = (text if text.isprintable() else "" for text in texts)
    return User(firstname=first, lastname=last, email=email)
