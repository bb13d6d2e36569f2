"""Requests for Ceph's cluster-wide operations: deployment, changes of disks and nodes, and rolling restarts."""

from __future__ import annotations

from typing import Literal, TypedDict

from msgspec import Struct

from cluster.control.access_requests import Flag
from cluster.control.request import Request

OperationKind = Literal["deploy", "add-disks", "add-node", "replace-disk", "retire-node", "restart"]
OperationState = Literal["running", "failed", "canceling", "canceled", "done"]
StepState = Literal["waiting", "running", "failed", "done"]
ServiceType = Literal["mon", "mgr", "osd", "mds", "all"]


class CandidateDisk(TypedDict):
    """`id` selects this very disk: it no longer matches once the disk is swapped or renamed.

    A disk with an `obstacle` cannot be selected. `device_class` is the one that its OSD gets."""

    id: str
    node: str
    path: str
    size: int
    device_class: str
    serial: str
    model: str
    obstacle: str
    osds: list[int]


class CandidateNode(TypedDict):
    """A node with an `error` cannot be selected. A `member` runs Ceph daemons. `version` is installed or available."""

    node: str
    error: str
    member: Flag
    version: str
    memory: int
    disks: list[CandidateDisk]


class CandidateNetwork(TypedDict):
    """`nodes` have exactly one address in it, and `missing` do not. `corosync` has a link in it."""

    cidr: str
    nodes: list[str]
    missing: list[str]
    corosync: Flag


class Candidates(TypedDict):
    """The best network is listed first. `network` is Ceph's public network, once that is set."""

    nodes: list[CandidateNode]
    networks: list[CandidateNetwork]
    network: str


class ReviewedNode(TypedDict):
    """The `services` (mon, mgr, mds) that are created on a node, and the `disks` that are written."""

    node: str
    address: str
    services: list[str]
    disks: list[CandidateDisk]


class Review(TypedDict):
    """The cluster after the operation, which is refused if there are `errors`. `summary` describes it in sentences.

    `raw` and `usable` are bytes. Guests keep running while `node_failures` nodes are down."""

    errors: list[str]
    warnings: list[str]
    summary: list[str]
    nodes: list[ReviewedNode]
    raw: int
    usable: int
    node_failures: int
    version: str


class StepProgress(TypedDict):
    title: str
    state: StepState


class NodeProgress(TypedDict):
    """`step` is the title of the current step, and `message` its progress or error. `upid` is the node's task."""

    node: str
    state: StepState
    step: str
    message: str
    percent: int
    upid: str
    steps: list[StepProgress]


class OperationProgress(TypedDict):
    """A failed operation blocks others until it is retried or canceled. `on_cancel` describes a cancellation."""

    id: str
    kind: OperationKind
    title: str
    state: OperationState
    message: str
    on_cancel: str
    user: str
    upid: str
    start: int
    changed: int
    percent: int
    nodes: list[NodeProgress]


class Deploy(Struct, frozen=True, kw_only=True, tag="deploy"):
    network: str
    disks: tuple[str, ...]
    cluster_network: str = ""
    pool: str = "ceph"
    size: int = 3
    min_size: int = 2
    cephfs: bool = False
    encrypted: bool = False
    device_class: str = ""


class AddDisks(Struct, frozen=True, kw_only=True, tag="add-disks"):
    disks: tuple[str, ...]
    encrypted: bool | None = None
    device_class: str = ""


class AddNode(Struct, frozen=True, kw_only=True, tag="add-node"):
    name: str
    disks: tuple[str, ...] = ()
    monitor: bool | None = None
    encrypted: bool | None = None
    device_class: str = ""


class ReplaceDisk(Struct, frozen=True, kw_only=True, tag="replace-disk"):
    osdid: int
    disk: str
    encrypted: bool | None = None


class RetireNode(Struct, frozen=True, kw_only=True, tag="retire-node"):
    name: str
    dead: bool = False
    degraded: bool = False


Change = Deploy | AddDisks | AddNode | ReplaceDisk | RetireNode


class ListCephCandidates(Request[Candidates], tag="ceph.candidates"):
    user: str


class ReviewCephChange(Request[Review], tag="ceph.operation.review"):
    change: Change
    user: str


class StartCephChange(Request[str], tag="ceph.operation.start"):
    """Returns the UPID of a task that ends with the operation."""

    change: Change
    user: str


class RestartCephDaemons(Request[str], tag="ceph.operation.restart"):
    """On all nodes, unless it is `local`. The type `all` follows the order of an upgrade."""

    service_type: ServiceType
    user: str
    local: bool = False
    timeout: int = 600
    dry_run: bool = False
    force: bool = False
    only_outdated: bool = False
    set_noout: bool = True
    resume: bool = False


class ReadCephOperation(Request[OperationProgress | None], tag="ceph.operation.read"):
    user: str


class ControlCephOperation(Request[str], tag="ceph.operation.control"):
    """With an `id`, it is refused if another operation has started since. Returns a UPID."""

    command: Literal["retry", "cancel"]
    user: str
    id: str = ""
