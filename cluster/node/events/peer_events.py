"""Fetches the other nodes' events on demand, over pinned TLS, and caches them.

Each node publishes its newest event number with its metrics, so only new events are fetched. Most events are seen by
all nodes, so multicasting them would be wasteful. Offline nodes are tried too: in a partition they may still respond.
"""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import Awaitable, Callable, Iterable
from dataclasses import dataclass, field

import msgspec

from cluster import codec
from cluster.deadline import time_limit
from cluster.errors import InvalidInput, QuireError
from cluster.events.recorded import Recorded, is_sound
from cluster.message import Message
from cluster.model import NodeState

ASK_S = 2.0
ASK_AWAY_AGAIN_S = 5.0
KEPT_PER_NODE = 2000
NODES_MAX = 64
ANSWER_BYTES_MAX = 4 << 20


class EventsRequest(msgspec.Struct, array_like=True, frozen=True):
    after: int


class EventsResponse(msgspec.Struct, array_like=True, frozen=True):
    """`newest` is the node's newest event number, even if that event is not in `events`."""

    newest: int
    events: tuple[Recorded, ...]


_responses = msgspec.msgpack.Decoder(EventsResponse)
Ask = Callable[[int, bytes], Awaitable[bytes]]


@dataclass(slots=True)
class PeerLog:
    """The cached events of one node. `heard_s` is the Unix time of its last response."""

    events: deque[Recorded] = field(default_factory=lambda: deque(maxlen=KEPT_PER_NODE))
    newest: int = 0
    announced: int = 0  # the newest event number that the node has published
    heard_s: float | None = None
    answers: bool = False
    reason: str = ""
    asked_at_s: float = -ASK_AWAY_AGAIN_S  # monotonic


class PeerEvents:
    """`ask(node_id, body)` sends a request to a node, and raises QuireError."""

    def __init__(self, ask: Ask, now_s: Callable[[], float], mono_s: Callable[[], float]) -> None:
        self._ask, self._now_s, self._mono_s = ask, now_s, mono_s
        self._known: dict[str, PeerLog] = {}

    def of(self, name: str) -> PeerLog:
        return self._known.setdefault(name, PeerLog())

    def hear(self, name: str, number: int) -> bool:
        """Notes a node's newest event number. Returns whether it has changed."""
        log = self.of(name)
        news, log.announced = number != log.announced, number
        if log.answers and number == log.newest:
            log.heard_s = self._now_s()  # as good as an answer without events
        return news

    async def refresh(self, nodes: Iterable[NodeState]) -> None:
        """Fetches from all nodes that may have new events. Returns within `ASK_S`."""
        others = [node for node in nodes if not node.local][:NODES_MAX]
        for gone in self._known.keys() - {node.name for node in others}:
            del self._known[gone]
        await asyncio.gather(*(self._refresh(node) for node in others if self._is_due(node)))

    def _is_due(self, node: NodeState) -> bool:
        log = self.of(node.name)
        if node.online and log.answers:
            return log.announced != log.newest
        return node.online is True or self._mono_s() - log.asked_at_s >= ASK_AWAY_AGAIN_S

    async def _refresh(self, node: NodeState) -> None:
        log = self.of(node.name)
        log.asked_at_s = self._mono_s()
        try:
            async with time_limit(ASK_S):
                answer = await self._get(node.node_id, log.newest)
                if answer.newest < log.newest:  # the node lost its events and restarted the numbering
                    log.events.clear()
                    answer = await self._get(node.node_id, 0)
        except QuireError as error:
            log.answers, log.reason = False, error.message
            return
        except TimeoutError:
            log.answers = False
            log.reason = Message("{node} did not answer within {seconds} s.", node=node.name, seconds=f"{ASK_S:g}")
            return
        log.events.extend(event for event in answer.events if is_sound(event))
        log.newest = log.announced = answer.newest
        log.answers, log.reason, log.heard_s = True, "", self._now_s()

    async def _get(self, node_id: int, after: int) -> EventsResponse:
        body = codec.to_msgpack(EventsRequest(after))
        try:
            return codec.unpack_msgpack(await self._ask(node_id, body), _responses)
        except (msgspec.DecodeError, ValueError):
            raise InvalidInput(Message("The node sent an invalid list of events.")) from None


def answer(body: bytes, since: Callable[[int], tuple[Recorded, ...]], newest: int) -> bytes:
    """Serves another node's request. Raises InvalidInput."""
    try:
        request = msgspec.msgpack.decode(body, type=EventsRequest)
    except (msgspec.DecodeError, ValueError):
        raise InvalidInput("The request for events is malformed.") from None
    return codec.pack_msgpack(EventsResponse(newest, since(request.after)), ANSWER_BYTES_MAX)
