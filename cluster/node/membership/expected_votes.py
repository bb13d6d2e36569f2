"""Temporarily lowers corosync's expected votes, until the time is up or all nodes are back.

The change is recorded in the state directory, so that a restarted daemon still reverts it."""

from __future__ import annotations

import asyncio
import logging
import time
from collections.abc import Callable

import msgspec

from cluster import codec
from cluster.control.link_requests import ExpectedPlan, SetExpected
from cluster.errors import QuireError, Unavailable
from cluster.membership.keys import is_rotating
from cluster.membership.votes import expected_votes
from cluster.membership.votes.expected_votes import plan_expected
from cluster.message import Message
from cluster.model import LoweredVotes
from cluster.node.engine.backend import Backend
from cluster.node.engine.corosync_files import write_durably
from cluster.node.lifecycle import NodeService
from cluster.node.membership.preconditions import cluster_document
from cluster.node.membership.reachability import answering
from cluster.node.options import Options
from cluster.node.status.board import Board
from cluster.node.store.local_store import LocalStore

POLL_S = 1.0

log = logging.getLogger(__name__)


class Expected(NodeService):
    def __init__(
        self,
        options: Options,
        local_store: LocalStore,
        board: Board,
        backend: Backend,
        write_log: Callable[[str], None],
    ) -> None:
        self._options, self._local_store, self._board = options, local_store, board
        self._backend, self._write_log = backend, write_log
        self._path = options.state_dir / "expected.json"
        self.lowered = self._read()
        left_s = self.lowered.until_s - time.time() if self.lowered else 0.0
        self._deadline_s = time.monotonic() + min(left_s, expected_votes.LASTS_MAX_S)

    async def plan(self, votes: int) -> ExpectedPlan:
        """Raises NotInCluster, InvalidInput, Unavailable."""
        document = cluster_document(self._local_store)
        if self._local_store.suspension:
            raise Unavailable(self._local_store.suspension)
        status = await self._local_store.connection.engine.status()
        if status.quorum is None:
            raise Unavailable(Message("The cluster engine is not responding, so its votes are unknown."))
        absent = [node for node in document.nodes() if node.node_id not in status.nodes]
        found = await answering(absent, self._board, self._options, self._local_store.tree)
        return plan_expected(document.nodes(), status.quorum, status.nodes, found, votes)

    async def set(self, request: SetExpected) -> ExpectedPlan:
        """Raises Conflict if an absent node responds."""
        lasts_s = expected_votes.lasts_s(request.lasts_s)
        plan = await self.plan(request.expected)
        expected_votes.check_plan(plan, request.force)
        if plan.votes >= plan.configured_votes:
            await self.restore()
            return plan
        before, deadline_before_s = self.lowered, self._deadline_s
        self._deadline_s = time.monotonic() + lasts_s
        self._save(LoweredVotes(plan.votes, plan.configured_votes, time.time() + lasts_s, request.user))
        try:
            # With a QDevice, corosync may be quorate already. It then rejects fewer votes than are present.
            if plan.present_votes < plan.needed_now or plan.present_votes <= plan.votes:
                await self._backend.expect(self._local_store.connection.engine, plan.votes)
        except QuireError:
            self._deadline_s = deadline_before_s
            self._save(before)
            raise
        self._write_log(f"{request.user} lowered the expected votes to {plan.votes} for {lasts_s} s")
        return plan

    async def restore(self) -> None:
        lowered, document = self.lowered, self._local_store.document()
        if lowered is None:
            return
        if document is not None and self._local_store.connection.connected:
            votes = sum(node.votes for node in document.nodes())
            # corosync rejects a value that would break quorum, unless it comes from its file.
            await self._backend.expect_configured(self._local_store.connection.engine)
            self._write_log(f"the expected votes are {votes} again, as configured")
        self._save(None)

    async def watch(self) -> None:
        while True:
            await asyncio.sleep(POLL_S)
            await self.check()

    async def check(self) -> None:
        if self.lowered is not None and (time.monotonic() > self._deadline_s or self._is_whole()):
            try:
                await self.restore()
            except QuireError as error:
                log.warning("The expected votes could not be restored yet: %s", error.message)

    def _is_whole(self) -> bool:
        """During a key rotation, the reload would split off a node that has returned with the other key."""
        if (document := self._local_store.document()) is None:
            return True
        all_online = all(node.node_id in self._board.members for node in document.nodes())
        return all_online and not is_rotating(self._local_store.tree)

    def _read(self) -> LoweredVotes | None:
        try:
            return msgspec.json.decode(self._path.read_bytes(), type=LoweredVotes)
        except (OSError, msgspec.DecodeError):
            return None

    def _save(self, lowered: LoweredVotes | None) -> None:
        self.lowered = lowered
        if lowered is None:
            self._path.unlink(missing_ok=True)
        else:
            write_durably(self._path, codec.to_json(lowered), 0o600)
