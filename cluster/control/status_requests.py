"""Requests about the state of the cluster and of this node."""

from __future__ import annotations

from collections.abc import AsyncGenerator, Mapping
from typing import Any, TypedDict

from cluster.control.request import Request
from cluster.version import ApiVersion

EVERY_GUEST = 0


class Snapshot(TypedDict):
    number: int  # of the last change that it includes
    source: str  # differs after each start of the daemon, when the numbers start again
    cluster: dict[str, Any]  # a `ClusterState`, in the plain form that changes have too
    tasks: list[dict[str, Any]]  # of `TaskState`


class KeyValue(TypedDict):
    data: bytes


class NodeVersion(ApiVersion, total=False):
    console: str  # the datacenter option, as stored


class Version(Request[NodeVersion], tag="version"):
    pass


class Status(Request[Snapshot], tag="status", omit_defaults=True):
    """The nodes' `machines` have the state of the guest `states_of`, or of `EVERY_GUEST`. By default they are empty."""

    states_of: int | None = None


class Subscribe(Request[AsyncGenerator[Mapping[str, object], None]], tag="subscribe"):
    """A stream: a `Snapshot`, then every later `Change`, in order and without gaps."""


class ClusterLog(Request[list[dict[str, str | int]]], tag="cluster.log"):
    """Recent log entries of all nodes, newest first. With `user`, only that user's."""

    max: int = 50
    user: str | None = None


class KeyWrite(Request[None], tag="key.write"):
    """Publishes a status key of this node to all nodes, in memory only. Empty `data` deletes the key."""

    name: str
    data: bytes
    user: str = "root@pam"


class KeyRead(Request[KeyValue], tag="key.read"):
    """A status key of `node`, by default this one. Raises NotFound."""

    name: str
    node: str = ""
    user: str = "root@pam"


class EngineReport(Request[dict[str, object]], tag="engine.report"):
    """The fields of a fresh `EngineStatus`, the `lagging` nodes, and the cluster's health `reasons` and `advice`."""


class NodeFacts(Request[dict[str, object]], tag="node.facts"):
    """The constant fields of GET /nodes/{node}/status: CPU model, kernel and boot mode."""


class Interfaces(Request[list[dict[str, str | int]]], tag="network.interfaces"):
    """The host's interfaces as the kernel has them, with advice on their use for cluster links."""
