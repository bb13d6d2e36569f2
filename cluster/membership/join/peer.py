"""The joining node's interface to the member that it contacts. `cluster/control/peer.py` implements it."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Mapping
from typing import Any, Protocol

from cluster.errors import PeerRefused
from cluster.membership.join import peer_response
from cluster.membership.workflow.steps import Run
from cluster.secret import Secret

ANSWER_S = 45.0


class PeerSession(Protocol):
    """A signed-in session. `ahead_s` is how far the peer's clock is ahead, according to its last response."""

    @property
    def ahead_s(self) -> float | None: ...

    async def get(self, path: str) -> Any: ...

    async def post(self, path: str, /, **params: Any) -> Any: ...


class Peer(Protocol):
    """A member, pinned by its certificate's fingerprint. Raises PeerError."""

    @property
    def ahead_s(self) -> float | None: ...

    async def login(self, username: str, password: Secret) -> PeerSession: ...

    async def call(self, method: str, path: str, params: Mapping[str, Any] | None = None) -> Any: ...


Peers = Callable[[str, str], Peer]  # from an address and a fingerprint


async def await_addition(request: asyncio.Future[Any], run: Run) -> Any:
    """Waits for the response and journals its undo token, even if the task is stopped meanwhile: without the token, the
    addition could not be undone at once."""
    stopped: asyncio.CancelledError | None = None
    try:
        await asyncio.wait({request}, timeout=ANSWER_S)
    except asyncio.CancelledError as error:
        stopped = error
        await asyncio.wait({request}, timeout=ANSWER_S)
    if not request.done():
        request.cancel()
    elif not request.cancelled() and isinstance(request.exception(), PeerRefused):
        run.note(refused="yes")
    elif not request.cancelled() and request.exception() is None:
        token = peer_response.read_undo_token(request.result())
        if token:
            run.note(undo_token=token, refused="")
    if stopped is not None:
        raise stopped
    return await request
