"""The member's side of a join: adds a node to corosync.conf, and withdraws it if the join does not complete.

An addition is pending until the new node has written its certificate to the store. Until then the joining node can
withdraw it with its undo token. A node that is not seen online by its deadline is withdrawn automatically."""

from __future__ import annotations

import asyncio
import contextlib
import secrets
from collections.abc import AsyncIterator, Mapping
from pathlib import Path

from cluster.control.membership_requests import AddedNode
from cluster.corosync import conf, names
from cluster.deadline import time_limit
from cluster.errors import (
    Busy,
    Conflict,
    Forbidden,
    InvalidInput,
    NoQuorum,
    Queued,
    QuireError,
    TokenRefused,
    TokenUsedUp,
    Unavailable,
)
from cluster.membership import waiting
from cluster.membership.configuration import is_link_change_pending, read_configuration
from cluster.membership.host import Host
from cluster.membership.join.pending import FormerEntry, PendingMember, PendingMembers, token_digest
from cluster.membership.join.queue import Queue
from cluster.membership.join.tokens import JoinToken, JoinTokens
from cluster.membership.keys import KEY_DUE
from cluster.membership.links import trial
from cluster.membership.removal.retired import predecessor, retired_ids, tombstones
from cluster.membership.votes import witness_rule
from cluster.membership.workflow.clock import Clock
from cluster.message import Message
from cluster.model import Link, Node
from cluster.replica.machine import CONFIGURATION

API_VERSION = 1  # of the join interface; a joiner may be one older
PENDING_S = 240.0  # from the addition until the new node must have been seen online
TURN_S = 20.0  # waiting for another addition
STARTING_S = 8.0  # waiting for the store; the sum stays below the joining node's timeout
UNWRITTEN_S = 20.0  # until an addition that is missing from corosync.conf is dropped
GONE_S = 15.0  # waiting for a withdrawn node to go offline
POLL_S = 0.2


class Additions:
    """Call `check` every few seconds."""

    def __init__(self, host: Host, path: Path, clock: Clock) -> None:
        self._host, self._clock = host, clock
        self._pending = PendingMembers(path)
        self._turn = asyncio.Lock()
        self._queue = Queue(clock)
        self.tokens = JoinTokens(host, clock, self._pending)

    @property
    def pending(self) -> tuple[str, ...]:
        return tuple(member.node for member in self._pending.all())

    async def add(
        self,
        node: str,
        links: Mapping[int, str] | None = None,
        nodeid: int | None = None,
        votes: int | None = None,
        force: bool = False,
        new_node_ip: str | None = None,
        apiversion: int = 0,
        user: str = "root@pam",
        token: JoinToken | None = None,
        dry_run: bool = False,
    ) -> AddedNode:
        """Reserves a use of `token`. Raises InvalidInput, Conflict, NoQuorum, Busy, Queued, NotInCluster, TokenRefused,
        OutcomeUnknown, Unavailable."""
        name = names.node_name(node)
        node_id = None if nodeid is None else names.node_id(nodeid)
        node_votes = None if votes is None else names.votes(votes)
        given = names.links(links or {}, allow_loopback=self._allow_loopback)
        _check_version(apiversion)
        if not dry_run and await self._host.store_read(CONFIGURATION) is not None:
            await waiting.settled(self._host, self._clock, STARTING_S)  # it may just be creating its cluster
        async with self.in_turn():
            await self._settle_pending()
            if not dry_run:
                await self._check_no_key_switch()
            await self._check_quorum()
            await self._check_no_other_change()
            document, digest = await self._document()
            await self._check_free(name, document)
            members = [each for each in document.nodes() if each.name != name and each.name not in self.pending]
            await waiting.until_daemons_respond(self._host, members, self._clock)
            old = await predecessor(self._host, name) if name in self.pending or not document.node(name) else None
            if token and token.node:
                await self._check_bound_token(token, old.node_id if old else None, force)
            if old and ((token and not token.replaces) or not force):
                raise Conflict(f"The replacement of {name} is unfinished. Repeat it, or undo the removal of {name}.")
            if not dry_run:
                self._queue.check(name, self.pending)
            chosen = given or (self._single_link(document, new_node_ip),)
            warnings = await self._verified(document)
            earlier = self._pending.get(name)
            base = _without(document, earlier) if earlier is not None else document
            if base.node(name) is None:
                node_id = _free_id(base, await retired_ids(self._host), node_id)
                node_votes = old.votes if old and votes is None else node_votes
            planned = conf.plan_node(base, name, chosen, node_id, node_votes, replace=force)
            await witness_rule.check_votes(self._host, base, planned.votes)
            extended = await witness_rule.fit(self._host, conf.add_node(base, planned, replace=force))
            changed = conf.render(extended).encode()
            await self._host.check_configuration(changed)
            if dry_run:
                return AddedNode("", changed.decode(), "", "", warnings)
            await waiting.until_key_rotated(self._host, document.nodes(), self._clock)
            await self._check_no_key_switch()
            if old and await self._host.store_read(KEY_DUE):
                warnings += ("The corosync key of the old installation stays valid until all nodes are online.",)
            key = await self._host.read_local_key()
            if key is None:
                raise Unavailable("This node's corosync key cannot be read.")
            undo_token = secrets.token_urlsafe(32)
            await self._commit_pending(name, undo_token, base.node(name), changed, digest, token)
            await self._host.cluster_log(f"adding node {name} to cluster, by {user}")
            self._queue.drop(name)
            uuid = await self._host.cluster_uuid()
            return AddedNode(key.decode("latin-1"), changed.decode(), uuid, undo_token, warnings)

    async def withdraw(self, node: str, undo_token: str) -> None:
        """Idempotent. Raises Forbidden, Conflict, NoQuorum."""
        async with self.in_turn():
            await self._settle_pending()
            member = self._pending.get(node)
            if member is None:
                if (await self._document())[0].node(node) is not None:
                    raise Conflict(f"{node} has already become a member of the cluster; remove it instead.")
                return
            if not member.opens_with(undo_token):
                raise Forbidden(f"The undo token for {node} is invalid.")
            await self._wait_until_gone(node)
            await self._withdraw(member, "its join was aborted")

    async def check(self) -> None:
        """Updates the pending additions and withdraws the expired ones. Failures are retried at the next call."""
        if not self._pending.all() or self._turn.locked():
            return
        with contextlib.suppress(QuireError):
            async with self.in_turn():
                await self._settle_pending()
                for member in self._pending.all():
                    if not member.seen_online and self._clock.unix_s() > await self._deadline_s(member):
                        await self._withdraw(member, "it never came online")

    async def _deadline_s(self, member: PendingMember) -> float:
        """Earlier if the node is not in corosync.conf, because the write was interrupted."""
        listed = (await self._document())[0].node(member.node) is not None
        return member.deadline_s if listed else member.deadline_s - PENDING_S + UNWRITTEN_S

    def forget(self, node: str) -> None:
        self._pending.drop(node)

    @contextlib.asynccontextmanager
    async def in_turn(self) -> AsyncIterator[None]:
        """Serializes membership changes. Raises Busy."""
        try:
            async with time_limit(TURN_S):
                await self._turn.acquire()
        except TimeoutError:
            raise Busy("Another node is being added or removed right now. Try again in a moment.") from None
        try:
            yield
        finally:
            self._turn.release()

    @property
    def _allow_loopback(self) -> bool:
        return self._host.engine_name != "corosync"

    async def _settle_pending(self) -> None:
        online = await self._host.online_nodes()
        for member in self._pending.all():
            if await self._certificate_digest(member.node) != member.certificate_digest:
                self._pending.drop(member.node)
            elif member.node in online and not member.seen_online:
                member.seen_online = True
                self._pending.put(member)

    async def _check_bound_token(self, token: JoinToken, retired_id: int | None, force: bool) -> None:
        """An answer file stays on its medium after the join, and must not admit its node's name a second time."""
        if (force or token.replaces) and retired_id != token.replaces:
            raise TokenRefused(f"The join token {token.name} cannot replace this installation of {token.node}.")
        removals = (each.time_s for each in await tombstones(self._host) if each.name in token.used_by)
        if not token.replaces and any(time_s >= token.made_s for time_s in removals):
            raise TokenUsedUp(f"The join token {token.name} is used up.")

    async def _check_quorum(self) -> None:
        state = await self._host.store_state()
        if not state.writable:
            raise NoQuorum(f"The cluster cannot add a node now: {state.reason or 'it has no quorum'}")

    async def _check_no_key_switch(self) -> None:
        """Each corosync switches keys without waiting for the others, which can split the ring for some seconds."""
        state = await self._host.store_state()
        if not state.writable and await waiting.is_key_activating(self._host):
            reason = state.reason or "there is no quorum"
            raise Queued(f"The switch to a new corosync key is not complete: {reason}", fields={"place": "1"})

    async def _check_no_other_change(self) -> None:
        if await is_link_change_pending(self._host):
            raise Conflict(trial.PENDING)
        if departing := ", ".join(await self._host.departing_names()):  # the new node could get its ID
            message = Message("The removal of {names} is not complete. Bring all nodes online first.", names=departing)
            raise Conflict(message)

    async def _check_free(self, name: str, document: conf.Document) -> None:
        if name == self._host.name:
            raise Conflict(f"{name} is the name of the peer itself.", fields={"node": "This is the peer's own name."})
        names.check_distinct(name, (one.name for one in document.nodes()))
        if name in await self._host.online_nodes():
            sentence = f"A node named {name} is part of the cluster and online."
            raise Conflict(sentence, fields={"node": sentence})

    def _single_link(self, document: conf.Document, new_node_ip: str | None) -> Link:
        numbers = document.link_numbers()
        if new_node_ip is None or len(numbers) != 1:
            listed = ", ".join(map(str, numbers))
            fields = {f"link{number}": "An address of the new node on this link is needed." for number in numbers}
            raise InvalidInput(f"The cluster uses the links {listed}: give an address for each of them.", fields=fields)
        address = names.link_address(new_node_ip, "new_node_ip", allow_loopback=self._allow_loopback)
        return Link(numbers[0], address)

    async def _document(self) -> tuple[conf.Document, str]:
        stored = await read_configuration(self._host)
        return conf.parse(stored.data), stored.digest

    async def _verified(self, document: conf.Document) -> tuple[str, ...]:
        resolved = {}
        for name in conf.host_names(document):
            resolved[name] = next(iter(await self._host.resolve(name)), None)
        verification = conf.verify(document, resolved=resolved)
        if not verification.ok:
            numbered = {f"error{index}": sentence for index, sentence in enumerate(verification.errors)}
            numbered |= {f"warning{index}": sentence for index, sentence in enumerate(verification.warnings)}
            raise Conflict("The cluster's corosync.conf is invalid; correct it first.", fields=numbered)
        return verification.warnings

    async def _commit_pending(
        self, name: str, undo_token: str, former: Node | None, changed: bytes, digest: str, token: JoinToken | None
    ) -> None:
        """Writes the record first, because without it a listed node and its use of the token could not be withdrawn."""
        earlier = self._pending.get(name)
        member = PendingMember(
            name,
            token_digest(undo_token),
            self._clock.unix_s() + PENDING_S,
            await self._certificate_digest(name),
            former=_entry(former) if former is not None else None,
        )
        is_retry, took_use = token is not None and self._pending.join_token(name) == token.id, False
        if not is_retry:
            await self.tokens.release(name)
        self._pending.put(member)
        try:
            if token:
                self._pending.set_join_token(name, token.id)
                await self.tokens.reserve(token, name, is_retry=is_retry)
                took_use = not is_retry
            await self._host.write_configuration(changed, digest)
        except (Conflict, NoQuorum, InvalidInput, Busy, TokenRefused):  # not written; other errors leave that uncertain
            if took_use:
                await self.tokens.release(name)  # if this fails, the record stays until `check` withdraws it
            elif not is_retry:
                self._pending.set_join_token(name, "")
            if earlier is not None:
                self._pending.put(earlier)
            else:
                self._pending.drop(name)
            raise

    async def _withdraw(self, member: PendingMember, reason: str) -> None:
        document, digest = await self._document()
        if document.node(member.node) is None:
            await self._check_quorum()  # after a power cut, the addition may be in the log but not in the tree yet
        else:
            without = await witness_rule.fit(self._host, _without(document, member))
            withdrawn = member.node if member.former is None else ""
            await self._host.write_configuration(conf.render(without).encode(), digest, withdrawn)
            await self._host.cluster_log(f"node {member.node} withdrawn from the cluster: {reason}")
        member.seen_online = False  # so that `check` retries if the release fails
        self._pending.put(member)
        await self.tokens.release(member.node)
        self._pending.drop(member.node)

    async def _wait_until_gone(self, node: str) -> None:
        end_s = self._clock.monotonic_s() + GONE_S
        while node in await self._host.online_nodes():
            if self._clock.monotonic_s() >= end_s:
                raise Conflict(f"{node} is still online; it must leave before its addition can be undone.")
            await self._clock.sleep(POLL_S)

    async def _certificate_digest(self, node: str) -> str:
        stored = await self._host.store_read(f"nodes/{node}/pve-ssl.pem")
        return stored.digest if stored is not None else ""


def _check_version(apiversion: int) -> None:
    if apiversion < API_VERSION - 1:
        raise Conflict("The new node's version is too old for this cluster. Update it first.")


def _free_id(document: conf.Document, retired: set[int], requested: int | None) -> int:
    if requested in retired:
        raise Conflict(f"A replaced installation had the node ID {requested}. Choose another one, or omit it.")
    return requested or document.next_node_id(retired)


def _without(document: conf.Document, member: PendingMember) -> conf.Document:
    """The configuration as it was before the pending addition, with a higher version."""
    if document.node(member.node) is None:
        return document
    if member.former is None:
        return conf.remove_node(document, member.node)
    former = member.former
    links = tuple(Link(number, address) for number, address in sorted(former.addresses.items()))
    return conf.add_node(document, Node(member.node, former.node_id, former.votes, links), replace=True)


def _entry(node: Node) -> FormerEntry:
    return FormerEntry(node.node_id, node.votes, {link.number: link.address for link in node.links})
