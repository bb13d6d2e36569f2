"""Requests about nodes: metrics, forwarded API calls and catching up."""

from __future__ import annotations

from typing import TypedDict

from cluster.control.request import Request
from cluster.control.store_requests import ScrubReport
from cluster.secret import Secret


class NodeLocation(TypedDict):
    name: str
    local: bool


class ForwardedResponse(TypedDict):
    status: int
    reason: str
    content_type: str
    body: bytes


class StoreCounters(TypedDict):
    phase: str
    bytes: int
    bytes_max: int
    entries: int  # of the log
    scrub: ScrubReport | None


class Counters(TypedDict):
    store: StoreCounters
    tasks: dict[str, int]  # the tasks that have ended since the daemon started, by outcome


class Chunk(TypedDict):
    chunk: bytes
    more: int | None  # the `offset` of the next chunk, to be requested with the same proof


class LocateNode(Request[NodeLocation], tag="node.locate"):
    """Finds a member by its name, or this node as `localhost`. Raises NotFound."""

    node: str


class ForwardCall(Request[ForwardedResponse], tag="node.forward"):
    """Forwards an API call to another member, over TLS pinned to the certificate that it announced.

    `target` is the path and query below /api2/, `credentials` the caller's authentication headers. An `optional`
    call is one whose caller can do without the answer. It has a separate, smaller quota and a short deadline.
    Raises NotFound, PeerError, FingerprintMismatch, Busy."""

    node: str
    http_method: str
    target: str
    credentials: dict[str, Secret]
    content_type: str = ""
    body: bytes = b""
    optional: bool = False


class NodeHistory(Request[list[dict[str, float]]], tag="node.history"):
    """A member's metrics: one row per step, oldest first, with `time` and the values that were measured.

    `frame` is recent (five minutes), hour, day, week, month, year or decade."""

    node: str
    frame: str
    maximum: bool = False


class NodeCounts(Request[Counters], tag="node.counts"):
    """The counters that `Status` lacks. They are read from memory, so frequent requests are cheap."""


class PeerHistory(Request[Chunk], tag="peer.history"):
    """The history that another member needs to catch up. `proof` authenticates that node (see `proof.py`)."""

    node_id: int
    proof: Secret
    body: bytes
    offset: int = 0
