"""Constructs the access control services of a node."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable

from cluster.node.access.callers import Callers
from cluster.node.access.confirmation import Confirmation
from cluster.node.access.directory import Directory
from cluster.node.access.enrolment import Enrolment
from cluster.node.access.forwarded import ForwardedCredentials
from cluster.node.access.keys import Keys
from cluster.node.access.openid import OpenId
from cluster.node.access.passwords import make_passwords
from cluster.node.access.realms import RealmPasswords
from cluster.node.access.rights import Rights
from cluster.node.access.rotation import Rotation
from cluster.node.access.second_factor import FactorCheck
from cluster.node.access.sessions import SessionRegistry
from cluster.node.access.sign_in import SignIn
from cluster.node.access.throttle import Throttle
from cluster.node.access.tickets import Ticket
from cluster.node.access.tokens import Tokens
from cluster.node.ages import Ages
from cluster.node.lifecycle import NodeService
from cluster.node.options import Options
from cluster.node.status.messages import SignInFailed, encode
from cluster.node.store.local_store import LocalStore

FAILED_KEYS_MAX = 2


class Access(NodeService):
    """`broadcast` sends a status message to all nodes."""

    def __init__(
        self, options: Options, local_store: LocalStore, keys: Keys, broadcast: Callable[[bytes], None], ages: Ages
    ) -> None:
        self._local_store, self._keys = local_store, keys
        self.directory = Directory(local_store)
        self.rights = Rights(self.directory.users, time.time)
        self.sessions = SessionRegistry(self.directory, options.name, keys.tickets, time.time)
        self.forwarded = ForwardedCredentials(self.verify, self.sessions, keys)
        self.rotation = Rotation(local_store, ages)
        self.throttle = Throttle(time.monotonic)
        self.realms = RealmPasswords(make_passwords(options.password_hash_file), self.directory)
        self.tokens = Tokens(self.directory, self.rights)
        self.callers = Callers(self.verify, self.tokens.check, self.rights, self._credential_state, time.time)
        self.factors = FactorCheck(self.directory, keys.tickets, time.time)
        self.openid = OpenId(self.directory, keys.tickets, keys.csrf, time.time)
        self.enrolment = Enrolment(keys.tickets, time.time)
        self.sign_in = SignIn(
            self.realms,
            self.factors,
            self.throttle,
            self.rights,
            self.verify,
            asyncio.sleep,
            lambda failed: broadcast(encode(SignInFailed(failed))),
        )
        self.confirmation = Confirmation(self.sign_in, self.directory.realms)

    async def watch(self) -> None:
        await self.rotation.watch()

    async def close(self) -> None:
        await self.sessions.close()

    def verify(self, text: str) -> Ticket:
        """Also checks that the user is active and the session has not ended. Raises Unauthenticated."""
        ticket = self.sessions.verify(text)
        self.rights.demand_active(ticket.user)
        return ticket

    def _credential_state(self) -> tuple[object, ...]:
        directory = self.directory
        return self._keys.tickets(), directory.users(), directory.sessions(), directory.tokens()

    def hear_failure(self, node_id: int, failed: SignInFailed) -> None:
        """Counts another node's failed sign-in. This node's own are already counted."""
        if node_id != self._local_store.replica.node_id:
            self.throttle.heard(failed.keys[:FAILED_KEYS_MAX])
