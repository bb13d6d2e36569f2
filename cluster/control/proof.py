"""How one node proves to another that it has the cluster's key: a keyed hash of its request, valid once, for 60 s.

The time in a proof is the receiver's. A receiver that refuses a proof for its time returns its own, and the sender
signs again with that, so the clocks of two nodes need not agree. The corosync key never leaves the node.
"""

from __future__ import annotations

import hashlib
import hmac
import re
import secrets
import time
from collections import deque
from collections.abc import Awaitable, Callable
from typing import TypeVar

from cluster.errors import Busy, QuireError, Unauthenticated

WINDOW_S = 60
REMEMBERED_MAX = 4096
PURPOSE = b"quire peer request 1\n"
NOT_PROVEN = "The asking node did not prove that it is a member of this cluster."  # other nodes match this text
TIME_FIELD = "receiver-time"
PROOF = re.compile(r"1:(?P<time_s>[0-9]{1,12}):(?P<nonce>[0-9a-f]{32}):(?P<mac>[0-9a-f]{64})")

T = TypeVar("T")


class ReplayCache:
    """Proofs seen in the last window. Full means refusing newcomers, never forgetting one that could come again."""

    def __init__(self, size_max: int = REMEMBERED_MAX) -> None:
        self._size_max = size_max
        self._seen: set[str] = set()
        self._order: deque[tuple[float, str]] = deque()

    def remember(self, mac: str, now_s: float) -> bool:
        """False when it was seen before. Raises `Busy` when there is no room."""
        # Entries from the future are left from before the clock was set back. They would block the queue.
        while self._order and not now_s <= self._order[0][0] <= now_s + 4 * WINDOW_S:
            self._seen.discard(self._order.popleft()[1])
        if mac in self._seen:
            return False
        if len(self._seen) >= self._size_max:
            raise Busy("Too many nodes are asking this one at once. Try again in a minute.")
        self._seen.add(mac)
        self._order.append((now_s + 2 * WINDOW_S, mac))  # a proof from a clock ahead of ours lives that long
        return True


def proof(authkey: bytes, node_id: int, time_s: float, body: bytes) -> str:
    """The text that goes with a request of node `node_id` with this body, made now (`time_s`, unix)."""
    seconds, nonce = int(time_s), secrets.token_hex(16)
    return f"1:{seconds}:{nonce}:{_mac(authkey, node_id, seconds, nonce, body)}"


async def send_proven(authkey: bytes, node_id: int, body: bytes, send: Callable[[str], Awaitable[T]]) -> T:
    """Calls `send` with a proof. A second call is safe: the receiver checks the proof before it reads the request."""
    try:
        return await send(proof(authkey, node_id, time.time(), body))
    except QuireError as error:
        receiver_s = error.fields.get(TIME_FIELD, "")
        if not re.fullmatch(r"[0-9]{1,12}", receiver_s):
            raise
    return await send(proof(authkey, node_id, int(receiver_s), body))


def is_made_with(authkey: bytes, text: str, node_id: int, body: bytes) -> bool:
    parts = PROOF.fullmatch(text) if len(text) < 200 else None
    return parts is not None and hmac.compare_digest(
        _mac(authkey, node_id, int(parts["time_s"]), parts["nonce"], body), parts["mac"]
    )


def check_proof(authkey: bytes, text: str, node_id: int, body: bytes, now_s: float, seen: ReplayCache) -> None:
    """Raises `Unauthenticated`, with the same message for every cause except the time."""
    if not is_made_with(authkey, text, node_id, body):
        raise _refusal()
    _, seconds, _, mac = text.split(":")
    if abs(now_s - int(seconds)) > WINDOW_S:
        raise Unauthenticated(
            f"The clocks of node {node_id} and of this node differ by more than {WINDOW_S} s. Set them right.",
            fields={TIME_FIELD: str(int(now_s))},
        )
    if not seen.remember(mac, now_s):
        raise _refusal()


def _mac(authkey: bytes, node_id: int, seconds: int, nonce: str, body: bytes) -> str:
    text = PURPOSE + f"{node_id}:{seconds}:{nonce}:".encode() + hashlib.sha256(body).digest()
    return hmac.new(authkey, text, hashlib.sha256).hexdigest()


def _refusal() -> Unauthenticated:
    return Unauthenticated(NOT_PROVEN)
