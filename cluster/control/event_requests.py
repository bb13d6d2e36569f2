"""Requests for recorded events."""

from __future__ import annotations

from typing import NotRequired, TypedDict

from cluster.control.node_requests import Chunk
from cluster.control.request import Request
from cluster.model import EventRow, NetworkPartition
from cluster.secret import Secret


class NodeView(TypedDict):
    name: str
    online: bool
    known: bool  # the node responds now
    since_s: float | None  # its events are unknown from this time on
    reason: str


class Timeline(TypedDict):
    now_s: float
    nodes: list[NodeView]
    events: list[EventRow]
    partings: list[NetworkPartition]
    text: NotRequired[str]


class ClusterEvents(Request[Timeline], tag="flight.events"):
    """The events of all nodes, newest first. Returns within two seconds, even if other nodes do not respond.

    Empty `kinds` and `nodes` mean all. With `form` csv or json, `text` is that file and `events` is empty."""

    kinds: list[str] = []
    nodes: list[str] = []
    since_s: float | None = None
    until_s: float | None = None
    limit: int = 200
    form: str = ""
    user: str = "root@pam"
    severity: str = ""  # the minimum: info, warning or error
    vmid: int = 0
    search: str = ""
    activity: bool = False  # as the activity log: without file operations, with sign-ins and HA's decisions


class PeerEvents(Request[Chunk], tag="peer.events"):
    """This node's events, for another member that proves its identity."""

    node_id: int
    proof: Secret
    body: bytes
    offset: int = 0
