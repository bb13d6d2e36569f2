"""Requests about nodes as machines: where a node is, a call carried to it, and what this host tells of itself.

Like `requests.py`, whose manner and rules hold here too; apart from it so that each fits a reader's head.
"""

from __future__ import annotations

from cluster.control.request import Request
from cluster.secret import Secret


class LocateNode(Request, tag="node.locate"):
    """A committed node by its name, or this one as `localhost`. → {name, local}. Raises NotFound."""

    node: str


class ForwardCall(Request, tag="node.forward"):
    """Carry an API call to another committed node, over TLS pinned to the certificate it announced.
    → {status, reason, content_type, body: bytes}: what it answered. `target` is path and query below /api2/,
    `credentials` the headers that say who asks. Raises NotFound, PeerError with the reason when it cannot be reached,
    FingerprintMismatch, Busy."""

    node: str
    http_method: str
    target: str
    credentials: dict[str, Secret]
    content_type: str = ""
    body: bytes = b""


class NodeHistory(Request, tag="node.history"):
    """A committed node's figures over time, as this node heard them. `frame` is recent (five minutes), hour, day, week,
    month, year or decade.
    → [{time, figure: value}]: a row per step, oldest first; what was not measured is absent. Raises NotFound."""

    node: str
    frame: str
    maximum: bool = False


class NodeCounts(Request, tag="node.counts"):
    """→ {store: {phase, bytes, bytes_max, entries, scrub: {time_s, took_s, rows, findings: [str]}|null}, tasks: {ok,
    warnings, failed}}: what this node has counted and `Status` has not. `entries` are those of the log, `tasks` those
    of this node that have ended since it started. Read from memory, so that it may be asked every few seconds."""


class PeerHistory(Request, tag="peer.history"):
    """What another member lacks, for its catching up. `proof` authenticates the asking node (see control/peer.py).
    → {chunk: bytes, more: int|null}: while `more` is not null, ask again with `offset` = more and the same proof."""

    node_id: int
    proof: Secret
    body: bytes
    offset: int = 0
