"""Join tokens, which let a limited number of nodes join without a password until they expire.

The store holds only the SHA-256 of a token's secret. A use is reserved when a node is added, and released if its join
fails. Only while that addition is pending can the node repeat it without another use."""

from __future__ import annotations

import hashlib
import hmac
import re
import secrets
from collections.abc import Callable

import msgspec
from msgspec.structs import replace

from cluster import codec
from cluster.conflicts import read_modify_write
from cluster.corosync import conf
from cluster.errors import (
    Busy,
    Conflict,
    InvalidInput,
    NotFound,
    TokenClock,
    TokenExpired,
    TokenForeign,
    TokenRefused,
    TokenRevoked,
    TokenUsedUp,
    Unavailable,
)
from cluster.health.releases import BINDS_TOKENS
from cluster.membership.configuration import read_configuration
from cluster.membership.host import Host
from cluster.membership.join.pending import PendingMembers
from cluster.membership.tree_change import TreeChange
from cluster.membership.workflow.clock import Clock
from cluster.message import Message
from cluster.replica.operations import digest_of

PATH = "priv/join-tokens.json"
TOKENS_MAX, USES_MAX, HOURS_MAX = 64, 1000, 24 * 30
KEPT_S = 24 * 3600  # how long an expired or revoked token stays listed
FOREIGN = Message("This join token belongs to another cluster. Copy it from a member of the cluster to join.")
CLOCK_S = 300
ATTEMPTS = 8
NAME = re.compile(r"[A-Za-z0-9](?:[A-Za-z0-9 ._-]{0,62}[A-Za-z0-9])?")
TOKEN = re.compile(r"(?P<id>[0-9a-f]{12})\.(?P<secret>[A-Za-z0-9_-]{43})")


class JoinToken(msgspec.Struct, frozen=True):
    """`used_by` includes nodes whose join is in progress. With `node`, the token admits only that name, and with
    `replaces` only as the successor of the installation with that node ID."""

    id: str
    name: str
    sha256: str
    uses: int
    made_s: int
    expires_s: int
    user: str
    used_by: tuple[str, ...] = ()
    revoked_s: int = 0
    node: str = ""
    replaces: int = 0
    addresses: tuple[str, ...] = ()  # those in the answer file for `node`

    def state(self, now_s: float) -> str:
        """good, revoked, expired or used-up."""
        if self.revoked_s:
            return "revoked"
        if now_s > self.expires_s:
            return "expired"
        return "used-up" if len(self.used_by) >= self.uses else "good"


class JoinTokens:
    def __init__(self, host: Host, clock: Clock, pending: PendingMembers) -> None:
        self._host, self._clock, self._pending = host, clock, pending

    async def list(self) -> tuple[JoinToken, ...]:
        return (await self._read())[0]

    async def reserved_addresses(self, *, without: str) -> dict[str, str]:
        """The node that each address of an unused answer file is for."""
        waiting = [one for one in await self.list() if one.state(self._clock.unix_s()) == "good"]
        return {address: one.node for one in waiting if one.node != without for address in one.addresses}

    async def create(
        self,
        name: str,
        uses: int,
        hours: float,
        user: str,
        *,
        node: str = "",
        replaces: int = 0,
        addresses: tuple[str, ...] = (),
    ) -> tuple[JoinToken, str]:
        """Returns the token and its secret text, and revokes earlier tokens for `node`.

        Raises InvalidInput, Conflict, NoQuorum."""
        _check(name, uses, hours)
        if node and (older := ", ".join(await self._host.members_before(BINDS_TOKENS))):
            raise Conflict(Message("Upgrade Quire on {names} first.", names=older))
        now_s, secret = int(self._clock.unix_s()), secrets.token_urlsafe(32)
        digest, expires_s = _hash(secret, node, replaces), now_s + int(hours * 3600)
        token = JoinToken(
            secrets.token_hex(6),
            name,
            digest,
            uses,
            now_s,
            expires_s,
            user,
            node=node,
            replaces=replaces,
            addresses=addresses,
        )

        def add(tokens: tuple[JoinToken, ...]) -> tuple[JoinToken, ...]:
            tokens = tuple(
                replace(one, revoked_s=one.revoked_s or now_s) if node and one.node == node else one for one in tokens
            )
            if any(one.name == name and one.state(now_s) == "good" for one in tokens):
                raise Conflict(
                    Message("The join token {name} already exists.", name=name),
                    fields={"name": Message("Choose another name.")},
                )
            kept = tuple(one for one in tokens if max(one.expires_s, one.revoked_s) + KEPT_S > now_s)
            if len(kept) >= TOKENS_MAX:
                raise Busy(Message("There are {limit} join tokens. Revoke some first.", limit=TOKENS_MAX))
            return (*kept, token)

        await self._change(add)
        await self._host.cluster_log(f"join token {name} created by {user}")
        return token, f"{token.id}.{secret}"

    async def revoke(self, name: str, user: str) -> None:
        """Nodes that have already joined are not affected. Raises NotFound."""
        now_s = int(self._clock.unix_s())

        def revoked(tokens: tuple[JoinToken, ...]) -> tuple[JoinToken, ...]:
            if not any(one.name == name and not one.revoked_s for one in tokens):
                raise NotFound(Message("There is no join token {name}.", name=name[:64]))
            return tuple(
                replace(one, revoked_s=now_s) if one.name == name and not one.revoked_s else one for one in tokens
            )

        await self._change(revoked)
        await self._host.cluster_log(f"join token {name} revoked by {user}")

    async def revoke_obsolete(self) -> None:
        """Revokes the tokens that would replace an installation which is online again. Raises NoQuorum."""
        now_s = int(self._clock.unix_s())
        if not (waiting := [one for one in await self.list() if one.replaces and one.state(now_s) == "good"]):
            return
        online, nodes = await self._host.online_nodes(), conf.parse((await read_configuration(self._host)).data).nodes()
        for token in waiting:
            if any(each.node_id == token.replaces and each.name in online for each in nodes):
                await self._update(token.id, lambda one: replace(one, revoked_s=one.revoked_s or now_s))
                await self._host.cluster_log(f"join token {token.name} revoked: {token.node} is online again")

    async def check(self, text: str, cluster_uuid: str, peer_time_s: float, node: str = "") -> JoinToken:
        """A used-up token is accepted while the join of `node`, or without it of any node, is pending with it.

        Raises TokenRefused."""
        now_s = self._clock.unix_s()
        parts = TOKEN.fullmatch(text)
        found = next((one for one in await self.list() if parts and one.id == parts["id"]), None)
        valid = (
            found and parts and hmac.compare_digest(found.sha256, _hash(parts["secret"], found.node, found.replaces))
        )
        if found is None or not valid or cluster_uuid not in ("", await self._host.cluster_uuid()):
            raise TokenForeign(FOREIGN)
        if abs(peer_time_s - now_s) > CLOCK_S:
            minutes = round(abs(peer_time_s - now_s) / 60)
            raise TokenClock(
                Message(
                    "The clocks of the two nodes are {minutes} minutes apart. Synchronize them, then try again.",
                    minutes=minutes,
                )
            )
        is_retry = any(node in ("", each) and self._pending.join_token(each) == found.id for each in found.used_by)
        _raise_unless_good(found, now_s, node, is_retry=is_retry)
        return found

    async def reserve(self, token: JoinToken, node: str, *, is_retry: bool = False) -> None:
        """Raises TokenRefused."""

        def used(one: JoinToken) -> JoinToken:
            has_use = is_retry and node in one.used_by
            _raise_unless_good(one, self._clock.unix_s(), node, is_retry=has_use)
            return one if has_use else replace(one, used_by=(*one.used_by, node))

        await self._update(token.id, used)

    async def release(self, node: str) -> None:
        """Returns the use of this pending node, but not those of earlier joins under its name."""

        def unused(one: JoinToken) -> JoinToken:
            names = [*one.used_by]
            if node in names:
                names.remove(node)
            return replace(one, used_by=tuple(names))

        if token_id := self._pending.join_token(node):
            await self._update(token_id, unused)
        self._pending.set_join_token(node, "")

    async def _update(self, token_id: str, edit: Callable[[JoinToken], JoinToken]) -> None:
        await self._change(lambda tokens: tuple(edit(one) if one.id == token_id else one for one in tokens))

    async def _read(self) -> tuple[tuple[JoinToken, ...], str]:
        stored = await self._host.store_read(PATH)
        if stored is None:
            return (), ""
        try:
            return msgspec.json.decode(stored.data, type=tuple[JoinToken, ...]), stored.digest
        except msgspec.DecodeError as error:
            raise Unavailable(f"The join tokens, {PATH}, cannot be read.") from error

    async def _change(self, edit: Callable[[tuple[JoinToken, ...]], tuple[JoinToken, ...]]) -> None:
        """Retries when another member changes the file concurrently."""

        async def attempt() -> None:
            tokens, digest = await self._read()
            fresh = msgspec.json.format(codec.to_json(edit(tokens)), indent=1)
            if digest != digest_of(fresh):
                await self._host.store_clean(TreeChange(expected={PATH: digest}, written={PATH: fresh}))

        await read_modify_write(attempt, tries=ATTEMPTS, is_conflict=lambda error: isinstance(error, Conflict))


def _raise_unless_good(token: JoinToken, now_s: float, node: str, *, is_retry: bool) -> None:
    state, name = token.state(now_s), token.name
    if node and token.node not in ("", node):
        raise TokenRefused(f"The join token {name} is only valid for the node {token.node}.")
    if state == "revoked":
        raise TokenRevoked(f"The join token {name} was revoked. Ask for a new one.")
    if state == "expired":
        raise TokenExpired(f"The join token {name} has expired. Create a new one on a member.")
    if state == "used-up" and not is_retry:
        raise TokenUsedUp(f"The join token {name} is used up ({token.uses} of {token.uses} uses).")


def _check(name: str, uses: int, hours: float) -> None:
    faults = {}
    if not NAME.fullmatch(name):
        faults["name"] = Message("Use 1 to 64 letters, digits, spaces, dots and hyphens.")
    if not 1 <= uses <= USES_MAX:
        faults["uses"] = Message("Enter a whole number from 1 to {uses_max}.", uses_max=USES_MAX)
    if not 0 < hours <= HOURS_MAX:
        faults["hours"] = Message("Enter a number of hours up to {hours_max}.", hours_max=HOURS_MAX)
    if faults:
        raise InvalidInput(next(iter(faults.values())), fields=faults)


def _hash(secret: str, node: str, replaces: int) -> str:
    """Covers the binding, which 0.3.0 would ignore, and drops when it rewrites the file. The token is then refused."""
    return hashlib.sha256((f"{secret}/{node}/{replaces}" if node else secret).encode()).hexdigest()
