"""Collects facts from all members through the status group, and has them test their connections to a joining node.

Only corosync's UDP ports and the web port are probed. A node runs one survey at a time and responds to only a few at
once, so the cluster cannot be used as a scanner."""

from __future__ import annotations

import asyncio
import secrets
import time
from collections.abc import Mapping
from dataclasses import replace
from functools import partial

import msgspec

from cluster.errors import Busy
from cluster.health.survey import UDP_PORT, MemberSurvey, SurveyResult, Way
from cluster.membership.join.preflight import Joiner
from cluster.membership.preflight.surveyor import NAMES_MAX
from cluster.message import Message
from cluster.node.checks.survey_messages import SurveyAsked, Surveyed
from cluster.node.checks.surveyor import NodeSurveyor
from cluster.node.membership.preconditions import cluster_document
from cluster.node.status.board import Board
from cluster.node.status.replies import Replies
from cluster.node.store.local_store import LocalStore

ANSWER_S, POLL_S = 12.0, 0.05  # a busy member is waited for; one that left the group is not


class Surveys:
    def __init__(self, name: str, store: LocalStore, board: Board, replies: Replies, surveyor: NodeSurveyor) -> None:
        self._name, self._store, self._board, self._replies, self.surveyor = name, store, board, replies, surveyor
        self._id = ""
        self._responses: dict[int, tuple[Surveyed, float]] = {}
        board.subscribe(SurveyAsked, self._on_message)
        board.subscribe(Surveyed, self._on_message)

    async def ask(self, joiner: Joiner | None = None, within_s: float = ANSWER_S) -> SurveyResult:
        """Returns the responses that arrive in time. Raises NotInCluster, Busy, Unavailable."""
        document = cluster_document(self._store)
        if self._id:
            raise Busy(Message("Another check of the members is running. Try again in a few seconds."))
        begun_s, self._id, self._responses = time.monotonic(), secrets.token_hex(8), {}
        names = [*(node.name for node in document.nodes()), *([joiner.name] if joiner is not None else [])]
        request = SurveyAsked(self._id, tuple(names[-NAMES_MAX:]))
        if joiner is not None:
            request = msgspec.structs.replace(
                request,
                joiner=joiner.name,
                links=dict(joiner.links),
                address=joiner.address,
                port=joiner.port,
                nonce=joiner.nonce,
            )
        try:
            self._replies.say(request)
            await self._answers(begun_s + within_s)
            nodes = tuple(
                MemberSurvey(response.facts, response.ways, response.facts.time_s - at_s)
                for response, at_s in self._responses.values()
            )
            return SurveyResult(nodes, time.time(), time.monotonic() - begun_s)
        finally:
            self._id = ""

    async def _answers(self, until_s: float) -> None:
        while not self._board.members <= self._responses.keys() and time.monotonic() < until_s:  # noqa: ASYNC110
            await asyncio.sleep(POLL_S)

    def _on_message(self, node_id: int, message: SurveyAsked | Surveyed) -> None:
        if isinstance(message, Surveyed):
            if message.id == self._id:
                self._responses[node_id] = message, time.time()
        else:
            self._replies.give(partial(self._answer_to, message))

    async def _answer_to(self, request: SurveyAsked) -> Surveyed:
        document = self._store.document()
        mine = document.node(self._name) if document is not None else None
        links = {link.number: link.address for link in mine.links} if mine is not None else {}
        facts, ways = await asyncio.gather(self.surveyor.facts(links, request.names), self._ways(request, links))
        facts = replace(facts, time_s=time.time())  # as late as possible, because clocks are compared by it
        return Surveyed(request.id, facts, ways)

    async def _ways(self, request: SurveyAsked, own: Mapping[int, str]) -> tuple[Way, ...]:
        if not request.joiner:
            return ()
        name, shared = self._name, {n: own[n] for n in own.keys() & request.links.keys()}
        targets = [(n, request.links[n]) for n in shared]
        async with self.surveyor.exchange(request.nonce, shared, targets, patient=False) as exchange:
            reached, _ = await asyncio.gather(self.surveyor.reach(request.address, request.port), exchange.complete())
            measured = [(n, exchange.measured(n, address)) for n, address in targets]
        ways = [Way(name, request.joiner, 0, "tcp", request.port, reached, address=request.address)]
        for link, found in measured:
            way = Way(request.joiner, name, link, "udp", UDP_PORT + link, found.heard if found else None)
            if found is not None:
                way = replace(way, round_trip_ms=found.round_trip_ms, size=found.size, size_passed=found.size_passed)
                way = replace(way, loss=1 - found.echoed / found.sent if found.echoed and found.sent else None)
            ways.append(way)
        return tuple(ways)
