"""Forwards API calls to other members, at their announced address and pinned to their announced certificate.

A call to an offline node fails at once, and every wait and queue is bounded. The other node checks the caller's ticket.
"""

from __future__ import annotations

import asyncio
import re
import time
from collections import Counter
from collections.abc import Awaitable, Callable
from concurrent.futures import ThreadPoolExecutor
from io import BufferedReader
from pathlib import Path
from typing import TypeVar

from cluster.control.node_requests import ForwardCall, ForwardedResponse
from cluster.control.pinned import Answer, Exchange
from cluster.errors import Busy, FingerprintMismatch, InvalidInput, NotFound, PeerError
from cluster.message import Message
from cluster.model import ClusterState, NodeState
from cluster.node.status.messages import Announcement

T = TypeVar("T")
CONNECT_S, ANNOUNCEMENT_LOOKS = 0.8, 20
DEADLINE_S = 30.0
ANSWER_BYTES_MAX = 3 << 20
AT_ONCE_MAX = 24
AT_ONCE_PER_NODE_MAX = 8
# Optional calls are counted separately, so that status polls cannot keep out a start or a stop.
OPTIONAL_DEADLINE_S = 3.0
OPTIONAL_MAX = 12
OPTIONAL_PER_NODE_MAX = 4
HOPS_HEADER = "PVEDisableProxy"  # marks a call that was already forwarded

METHODS = frozenset({"GET", "POST", "PUT", "DELETE"})
FORWARDED_HEADERS = frozenset({"Cookie", "Authorization", "CSRFPreventionToken", "X-Quire-Messages"})
TARGET = re.compile(r"(?:json|extjs)/[\x21-\x22\x24-\x7e]{1,8000}")  # no blank, no control character, no fragment
HEADER_VALUE = re.compile(r"[\x20-\x7e]{0,8000}")


class Forwarding:
    """`redated` adapts a call's headers to a node whose clock is ahead by so many seconds."""

    def __init__(
        self,
        state: Callable[[], ClusterState | None],
        announced: Callable[[int], Announcement | None],
        redated: Callable[[dict[str, str], int], dict[str, str]],
    ) -> None:
        self._state, self._announced, self._redated = state, announced, redated
        self._threads = ThreadPoolExecutor(AT_ONCE_MAX + OPTIONAL_MAX, "forward")
        self._pending: Counter[str] = Counter()
        self._optional: Counter[str] = Counter()

    def locate(self, name: str) -> NodeState:
        """Raises NotFound."""
        state = self._state()
        found = state.node(state.local_node if name == "localhost" else name) if state is not None else None
        if found is None:
            raise NotFound(f"there is no node '{name}' here")
        return found

    def others(self, *, offline_too: bool = False) -> list[str]:
        """Without witness nodes."""
        state = self._state()
        nodes = state.guest_nodes if state is not None else ()
        return [node.name for node in nodes if (node.online or offline_too) and not node.local]

    async def carry(
        self, request: ForwardCall, file: Path | None = None, deadline_s: float = DEADLINE_S
    ) -> ForwardedResponse:
        """`file` is a request body that may be larger than memory."""
        node = self.locate(request.node)
        return await self.pinned(node, lambda announcement: self._carry(request, node, announcement, file, deadline_s))

    async def pinned(self, node: NodeState, use: Callable[[Announcement], Awaitable[T]]) -> T:
        """A node serves a new certificate just before its announcement arrives. A retry is safe: nothing was sent."""
        announcement = self.reached(node)
        try:
            return await use(announcement)
        except FingerprintMismatch:
            for _ in range(ANNOUNCEMENT_LOOKS):
                await asyncio.sleep(CONNECT_S / ANNOUNCEMENT_LOOKS)
                if (renewed := self.reached(node)).fingerprint != announcement.fingerprint:
                    return await use(renewed)
            raise

    async def _carry(
        self, request: ForwardCall, node: NodeState, announcement: Announcement, file: Path | None, deadline_s: float
    ) -> ForwardedResponse:
        exchange = Exchange(
            announcement.address,
            announcement.port,
            announcement.fingerprint,
            deadline_s=OPTIONAL_DEADLINE_S if request.optional else deadline_s,
            size_max=ANSWER_BYTES_MAX,
            connect_s=CONNECT_S,
        )
        headers = self._redated(_headers(request), node.clock_apart_s)
        if file is not None:
            headers |= {"Content-Type": request.content_type, "Content-Length": str(file.stat().st_size)}
        pending, node_max, total_max = (
            (self._optional, OPTIONAL_PER_NODE_MAX, OPTIONAL_MAX)
            if request.optional
            else (self._pending, AT_ONCE_PER_NODE_MAX, AT_ONCE_MAX)
        )
        if pending[node.name] >= node_max or pending.total() >= total_max:
            raise Busy(f"{pending[node.name]} requests to node '{node.name}' wait for an answer already.")
        pending[node.name] += 1
        loop = asyncio.get_running_loop()
        path, body = f"/api2/{request.target}", request.body or None if file is None else file.open("rb")
        run = loop.run_in_executor(self._threads, exchange.run, request.http_method, path, headers, body)
        run.add_done_callback(lambda ended: _arrived(pending, node.name, ended))
        if isinstance(body, BufferedReader):
            run.add_done_callback(lambda ended: body.close())
        try:
            answer: Answer = await asyncio.shield(run)
        except asyncio.CancelledError:
            exchange.abort()
            raise
        return {
            "status": answer.status,
            "reason": answer.reason,
            "content_type": answer.content_type,
            "body": answer.body,
        }

    def reached(self, node: NodeState) -> Announcement:
        """Another node's address and certificate. Raises PeerError if it is offline."""
        if node.local:
            raise InvalidInput(f"'{node.name}' is this node: nothing is to be carried.")
        announcement = self._announced(node.node_id)
        if not node.online and node.since_s and announcement is not None:
            raise PeerError(Message("node '{node}' is offline since {time}", node=node.name, time=_clock(node.since_s)))
        if not node.online:
            raise PeerError(Message("node '{node}' is offline", node=node.name))
        if announcement is None or announcement.name != node.name:
            raise PeerError(Message("node '{node}' has not announced its address yet", node=node.name))
        return announcement


def _arrived(pending: Counter[str], name: str, ended: asyncio.Future[Answer]) -> None:
    if not ended.cancelled():
        ended.exception()  # retrieved here, because the caller may be gone
    pending[name] -= 1
    if not pending[name]:
        del pending[name]


def _headers(request: ForwardCall) -> dict[str, str]:
    """Raises InvalidInput for a request that the site would never send."""
    credentials = {name: value.reveal() for name, value in request.credentials.items()}
    values = [*credentials.values(), request.content_type]
    if (
        request.http_method not in METHODS
        or not TARGET.fullmatch(request.target)
        or not credentials.keys() <= FORWARDED_HEADERS
        or not all(map(HEADER_VALUE.fullmatch, values))
    ):
        raise InvalidInput("This is no call of the API.")
    content = {"Content-Type": request.content_type} if request.body else {}
    return {**credentials, **content, HOPS_HEADER: "true"}


def _clock(time_s: float) -> str:
    return time.strftime("%Y-%m-%d %H:%M:%S UTC", time.gmtime(time_s))
