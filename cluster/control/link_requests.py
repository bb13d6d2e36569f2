"""Requests about corosync links and expected votes."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TypedDict

from cluster.control.request import Request
from cluster.control.responses import TaskStarted
from cluster.model import LinkTrialState, Node


class LinkRow(TypedDict):
    """A link from `node` to `peer`, as measured by `node`. Latencies are in microseconds and `loss` is a fraction from
    0 to 1. Values that the node has not reported are null."""

    node: str
    peer: str
    link: int
    address: str
    peer_address: str
    connected: bool | None
    latency_us: int | None
    latency_ave_us: int | None
    latency_max_us: int | None
    loss: float | None
    retries: int | None
    flaps: int | None
    mtu: int | None


class Links(Request[list[LinkRow]], tag="cluster.links"):
    """This node's links are measured now. The other nodes' values are a few seconds old."""


class LatencyRow(TypedDict):
    """The mean and maximum latency in the interval that starts at `time` (Unix timestamp), or null if there is no
    data."""

    time: int
    latency_us: int | None
    latency_max_us: int | None
    down: bool


class LatencyHistory(TypedDict):
    """The latency history of a link. `there` is measured by `node`, and `back` by `peer`."""

    step_s: int
    there: list[LatencyRow]
    back: list[LatencyRow]


class LinkHistory(Request[LatencyHistory], tag="cluster.link-history"):
    node: str
    peer: str
    link: int
    frame: str = "hour"  # or "day"


class LinkChangePreview(TypedDict):
    steps: list[str]
    warnings: list[str]


class PlanLinks(Request[LinkChangePreview], tag="cluster.plan-links"):
    links: dict[int, str]


class ChangeLinks(Request[TaskStarted], tag="cluster.change-links"):
    """`links` maps link numbers to `NODE=ADDRESS,…,priority=N` (other nodes keep their address) or to `remove`.

    Every node reverts the change unless it is confirmed within `confirm_s`. With `at_once` it is confirmed
    automatically when all changed links are up."""

    links: dict[int, str]
    confirm_s: int = 60
    at_once: bool = False
    user: str = "root@pam"


class HostNodeList(Request[list[Node]], tag="cluster.host-node-list"):
    """The nodes and addresses that a repair starts from: those of this host's corosync.conf if it is newer than the
    committed file."""


class RepairLinks(Request[LinkChangePreview], tag="cluster.repair-links"):
    """Changes link addresses in this host's corosync.conf while the node has no quorum, and restarts corosync."""

    links: dict[int, str]
    dry_run: bool = False
    user: str = "root@pam"


class ConfirmLinks(Request[None], tag="cluster.confirm-links"):
    user: str = "root@pam"


class RevertLinks(Request[None], tag="cluster.revert-links"):
    user: str = "root@pam"


class LinkTrial(Request[LinkTrialState | None], tag="cluster.link-trial"):
    """The link change that is pending confirmation, or that was reverted recently."""


@dataclass(frozen=True, slots=True)
class Absent:
    """A node that is not in the current membership. If any of its addresses responds, the node is not considered
    powered off."""

    node: str
    votes: int
    answers_at: tuple[str, ...]


@dataclass(frozen=True, slots=True)
class ExpectedPlan:
    """`needed_votes` and `quorate` describe the quorum with `votes` expected votes."""

    votes: int
    configured_votes: int
    present_votes: int
    needed_now: int
    needed_votes: int
    quorate: bool
    absent: tuple[Absent, ...]
    sentences: tuple[str, ...]
    obstacle: str


class PlanExpected(Request[ExpectedPlan], tag="cluster.plan-expected"):
    """Also probes the absent nodes, for up to two seconds."""

    expected: int


class SetExpected(Request[ExpectedPlan], tag="cluster.set-expected"):
    """Lowers the expected votes for `lasts_s`, or until all nodes are back. The configured total ends that at once.

    `force` is needed if an absent node responds."""

    expected: int
    lasts_s: int = 600
    force: bool = False
    user: str = "root@pam"
