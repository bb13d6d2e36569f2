"""Lines between nodes, for consoles, images, migrations and copies: asked for with the proof of being a member."""

from __future__ import annotations

import asyncio
import base64
import time
from collections.abc import Awaitable, Callable

import msgspec

from cluster import codec
from cluster.control.bulk_requests import GuestOperation
from cluster.control.line import Line
from cluster.control.peer import LINE_PATH, NODE_HEADER, PROOF_HEADER
from cluster.control.peer_line import open_line
from cluster.control.proof import NOT_PROVEN, send_proven
from cluster.errors import InvalidInput, Unauthenticated
from cluster.node.acceptance.messages import AcceptanceCall
from cluster.node.ceph.operations.messages import CephCall
from cluster.node.evacuation.messages import EvacuationCall
from cluster.node.forwarding import CONNECT_S, Forwarding
from cluster.node.migration.messages import Message
from cluster.node.network_rollout.messages import RolloutCall
from cluster.node.network_test.messages import ProbeCall
from cluster.node.replication.messages import CopyCall
from cluster.node.status.messages import Announcement
from cluster.node.updates.messages import ReleaseWanted, UpdateCall
from cluster.node.volume_copies.messages import ReceiveVolume

ASKED_HEADER = "Quire-Asked"
DEADLINE_S = 8.0
KEY_CHANGE_S, RETRY_S = 3.0, 0.2


class ConsoleWanted(msgspec.Struct, frozen=True, tag="console"):
    guest_id: int
    user: str
    text: bool
    device: str


class ShellWanted(msgspec.Struct, frozen=True, tag="shell"):
    user: str


class ImageWanted(msgspec.Struct, frozen=True, tag="image"):
    volume: str
    user: str


class JobWanted(msgspec.Struct, frozen=True, tag="backup-job"):
    """→ the UPID of this node's part of the job, begun now; empty where it has none."""

    job_id: str
    user: str


class GuestStep(msgspec.Struct, frozen=True, tag="guest-step"):
    """One guest's part of a bulk action. The answer is why the guest was skipped, or empty."""

    vmid: int
    operation: GuestOperation
    user: str
    cause: str = ""


Call = JobWanted | Message | CopyCall | ProbeCall | RolloutCall | UpdateCall | EvacuationCall | ReceiveVolume | CephCall
Wanted = ConsoleWanted | ShellWanted | ImageWanted | ReleaseWanted | GuestStep | AcceptanceCall | Call
OpenLine = Callable[[str, Wanted], Awaitable[Line]]  # from the node of that name


class PeerLines:
    def __init__(self, forwarding: Forwarding, node_id: Callable[[], int], key: Callable[[], bytes]) -> None:
        self._forwarding, self._node_id, self._key = forwarding, node_id, key

    async def open(self, node: str, wanted: Wanted) -> Line:
        """Raises PeerError, and what the other node has raised.

        The nodes install a rotated key at slightly different times, so a refused proof is retried. That is safe: the
        other node checks the proof before it reads the request."""
        target, end_s = self._forwarding.locate(node), None
        while True:
            try:
                return await self._forwarding.pinned(target, lambda said: self._open(said, wanted))
            except Unauthenticated as error:
                end_s = end_s or time.monotonic() + KEY_CHANGE_S
                if error.message != NOT_PROVEN or time.monotonic() > end_s:
                    raise
            await asyncio.sleep(RETRY_S)

    async def _open(self, said: Announcement, wanted: Wanted) -> Line:
        body = codec.to_json(wanted)
        connect_s = CONNECT_S if isinstance(wanted, ConsoleWanted) else DEADLINE_S  # a task can wait for a busy node
        node_id, target = self._node_id(), (said.address, said.port, said.fingerprint, LINE_PATH)

        async def send(proof: str) -> Line:
            headers = {NODE_HEADER: str(node_id), ASKED_HEADER: base64.b64encode(body).decode(), PROOF_HEADER: proof}
            return await open_line(*target, headers, connect_s=connect_s, deadline_s=DEADLINE_S)

        return await send_proven(self._key(), node_id, body, send)


def read(body: bytes) -> Wanted:
    try:
        wanted: Wanted = msgspec.json.decode(body, type=Wanted)
    except (msgspec.MsgspecError, ValueError):
        raise InvalidInput("This node does not support the request. It may run an older release.") from None
    return wanted
