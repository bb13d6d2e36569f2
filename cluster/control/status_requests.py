"""Requests about the state of the cluster and of this node."""

from __future__ import annotations

from collections.abc import AsyncGenerator
from typing import Any

from cluster.control.request import Request


class Version(Request, tag="version"):
    """→ {version: "9.2.11-shaped string", release, repoid, name: "Quire", quire_version}"""


class Status(Request, tag="status"):
    """→ {number: int, source: str, cluster: ClusterState, tasks: [TaskState]}: a snapshot at change `number`.

    `source` names this life of the daemon: when it differs from the one before, numbers start anew."""


class Subscribe(Request[AsyncGenerator[Any, None]], tag="subscribe"):
    """A stream: first the result of Status, then every Change with a greater number, in order, without gaps."""


class ClusterLog(Request, tag="cluster.log"):
    """→ [{uid, time, pri, tag, pid, node, user, msg}]: what happened lately on any node, newest first.

    With `user` only what that user did."""

    max: int = 50
    user: str | None = None


class KeyWrite(Request, tag="key.write"):
    """→ null: this node's status has a key of this name. All nodes know it, no disk keeps it; no data takes it back."""

    name: str
    data: bytes
    user: str = "root@pam"


class KeyRead(Request, tag="key.read"):
    """→ {data: bytes}: what a node said of itself under a key; `node` empty: this one. NotFound when it said none."""

    name: str
    node: str = ""
    user: str = "root@pam"


class EngineReport(Request, tag="engine.report"):
    """→ {running, node_id, ring: {sequence, representative}|null, nodes: [id], votes: {id: n},
    quorum: {...}|null, links: [{peer_node_id, link, connected, latency_us}]}: asked of the engine now;
    lagging: [name], whose store does not keep up."""


class NodeFacts(Request, tag="node.facts"):
    """→ what does not change while this node runs: CPU model, kernel … (cluster/node/metrics/samplers.py: facts)."""


class Interfaces(Request, tag="network.interfaces"):
    """→ [{iface, type, active, address?, netmask?, cidr?, address6?, cidr6?, gateway?, method?, …, comments, advice}]:
    this host's real interfaces; `advice` is a sentence where a link on it would share a network with other heavy
    traffic, else ""."""
