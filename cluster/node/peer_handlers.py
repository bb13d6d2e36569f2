"""Handlers for traffic between nodes: API calls that this node forwards, and requests from other members.

None of them names a user. The target of a forwarded call authenticates it, and members prove they hold the cluster key.
"""

from __future__ import annotations

import time
from dataclasses import dataclass, field
from functools import partial

from cluster.control.event_requests import PeerEvents
from cluster.control.node_requests import Chunk, ForwardCall, ForwardedResponse, LocateNode, NodeLocation, PeerHistory
from cluster.control.proof import NOT_PROVEN, ReplayCache, check_proof
from cluster.errors import NotInCluster, Unauthenticated
from cluster.message import Message
from cluster.node.access import require
from cluster.node.access.keys import Keys
from cluster.node.dispatch import handles
from cluster.node.events import peer_events
from cluster.node.events.timeline import EventTimeline
from cluster.node.forwarding import Forwarding
from cluster.node.store import catch_up
from cluster.node.store.local_store import LocalStore

CHUNK_BYTES = 2 << 20
TRANSFERS_MAX = 4  # beyond this, the oldest transfer is dropped


@dataclass(frozen=True)
class PeerHandlers:
    forwarding: Forwarding
    keys: Keys
    store: LocalStore
    timeline: EventTimeline
    _proofs: ReplayCache = field(default_factory=ReplayCache)
    _transfers: dict[str, bytes] = field(default_factory=dict)

    @handles(LocateNode, require.no_user)
    async def locate(self, request: LocateNode) -> NodeLocation:
        node = self.forwarding.locate(request.node)
        return {"name": node.name, "local": node.local}

    @handles(ForwardCall, require.no_user)
    async def forward(self, request: ForwardCall) -> ForwardedResponse:
        return await self.forwarding.carry(request)

    @handles(PeerEvents, require.no_user)
    async def events(self, request: PeerEvents) -> Chunk:
        self._authenticate(request)
        recorder = self.timeline.recorder
        return {"chunk": peer_events.answer(request.body, recorder.since, recorder.newest), "more": None}

    @handles(PeerHistory, require.no_user)
    async def history(self, request: PeerHistory) -> Chunk:
        """The first request is authenticated and builds the response. Later ones identify it by the same proof."""
        proof, store = request.proof.reveal(), self.store
        if request.offset == 0:
            self._authenticate(request)
            while len(self._transfers) >= TRANSFERS_MAX:
                del self._transfers[next(iter(self._transfers))]
            on_damage = partial(store.fail, damaged=True)
            self._transfers[proof] = await catch_up.serve(request.body, store.disk, store.replica.machine, on_damage)
        if (response := self._transfers.get(proof)) is None:
            raise Unauthenticated(NOT_PROVEN)
        end = request.offset + CHUNK_BYTES
        more = end if end < len(response) else None
        if more is None:
            del self._transfers[proof]
        return {"chunk": response[request.offset : end], "more": more}

    def _authenticate(self, request: PeerHistory | PeerEvents) -> None:
        if not (key := self.keys.corosync()):
            raise NotInCluster(Message("This node is not in a cluster."))
        check_proof(key, request.proof.reveal(), request.node_id, request.body, time.time(), self._proofs)
