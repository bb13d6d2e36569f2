"""Requests about cluster membership: create, join, leave, remove and rename."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Annotated, Literal, TypedDict

import msgspec

from cluster.control.migration_requests import PlannedMigration
from cluster.control.request import Request
from cluster.control.responses import TaskStarted
from cluster.secret import Secret


class ClusterConfiguration(TypedDict):
    """The corosync.conf in effect, with values as strings. `fault` describes an error in the committed file."""

    totem: dict[str, object] | None
    nodes: list[dict[str, str]]
    digest: str
    fault: str


class ClusterConfig(Request[ClusterConfiguration], tag="cluster.config"):
    pass


class JoinInformation(TypedDict):
    preferred_node: str
    config_digest: str
    totem: dict[str, object] | None
    nodelist: list[dict[str, str]]  # the sections of corosync.conf, plus pve_addr and pve_fp


class JoinInfo(Request[JoinInformation], tag="cluster.join-info"):
    node: str | None = None


class CreateCluster(Request[TaskStarted], tag="cluster.create"):
    """`links` maps link numbers to `address[,priority=n]`."""

    clustername: str
    links: dict[int, str] = {}
    nodeid: int | None = None
    votes: int | None = None
    token_coefficient: int = 125
    user: str = "root@pam"


class JoinCluster(Request[TaskStarted], tag="cluster.join"):
    """A `token` replaces the password. With `brings`, this node's own configuration is imported."""

    hostname: str
    fingerprint: str
    password: Secret = Secret()
    links: dict[int, str] = {}
    nodeid: int | None = None
    votes: int | None = None
    force: bool = False
    token: Secret = Secret()
    cluster_uuid: str = ""
    brings: bool = False
    user: str = "root@pam"
    witness: bool = False
    replace: bool = False


class RetireNode(Request[None], tag="cluster.retire-node"):
    """The member's side of a replacement. `address` and `links` are those of the new host."""

    node: str
    address: str
    links: dict[int, str] = {}
    dry_run: bool = False
    user: str = "root@pam"


class SetRole(Request[None], tag="node.role"):
    node: str
    witness: bool
    user: str = "root@pam"


class InvitedLink(TypedDict):
    number: int
    peer_address: str | None
    address: str  # this node's default address on the link, or empty


class DecodedInvitation(TypedDict):
    address: str
    fingerprint: str
    cluster_name: str
    links: list[InvitedLink]
    warnings: list[str]
    token: str
    cluster_uuid: str


class DecodeInvitation(Request[DecodedInvitation], tag="cluster.decode-invitation"):
    """Parses a pasted join string without contacting another node."""

    text: str


@dataclass(frozen=True, slots=True)
class AddedNode:
    corosync_authkey: str = field(repr=False)  # the key's bytes as Latin-1 text
    corosync_conf: str
    cluster_uuid: str
    undo_token: str = field(repr=False)
    warnings: tuple[str, ...]


class AddNode(Request[AddedNode], tag="cluster.add-node"):
    """The member's side of a join."""

    node: str
    links: dict[int, str] = {}
    nodeid: int | None = None
    votes: int | None = None
    force: bool = False
    new_node_ip: str | None = None
    apiversion: int = 0
    user: str = "root@pam"


class UndoAddNode(Request[None], tag="cluster.undo-add-node"):
    """Withdraws an addition whose join failed. `undo_token` is valid until that node has come online."""

    node: str
    undo_token: Secret


class LeaveCluster(Request[TaskStarted], tag="cluster.leave"):
    """`force` also works without quorum, but needs `even_if_alive` if an absent node still responds."""

    force: bool = False
    even_if_alive: bool = False
    user: str = "root@pam"
    evacuate: bool = False


@dataclass(frozen=True, slots=True)
class VoteCount:
    nodes: int
    online: int
    expected_votes: int
    present_votes: int
    needed_votes: int
    quorate: bool


@dataclass(frozen=True, slots=True)
class Reference:
    """A reference to the node, and how the removal affects it."""

    path: str
    kind: str  # storage, permission, ha, job, alert, mapping, zone, ssh, guest, certificate or file
    what: str
    becomes: str


@dataclass(frozen=True, slots=True)
class RemovalPreview:
    """A node removal plan. If `declarable` is true, declaring the node permanently lost clears `obstacle`. `order`
    lists the recommended steps. `ceph` is the reason why the node must be retired from Ceph first."""

    node: str
    node_id: int
    online: bool
    before: VoteCount
    after: VoteCount
    obstacle: str
    warnings: tuple[str, ...]
    references: tuple[Reference, ...] = ()
    order: tuple[str, ...] = ()
    declarable: bool = False
    ceph: str = ""


class RemovalPlan(Request[RemovalPreview], tag="cluster.removal-plan"):
    node: str


class RemovalResult(TypedDict, total=False):
    upid: str  # with `task`
    warnings: list[str]  # without


class RemoveNode(Request[RemovalResult], tag="cluster.remove-node"):
    """With `gone`, the user declares the node permanently lost, so half of the votes are enough."""

    node: str
    task: bool = False
    gone: bool = False
    user: str = "root@pam"
    evacuate: bool = False  # requires `task`
    retire_ceph: bool = False  # too


class LocalData(TypedDict):
    volid: str
    content: str
    size: int


class MovedJob(TypedDict):
    """A replication job that needs another target. `target` is empty if no node can take the replica."""

    id: str
    target: str


class EvacuationPlan(TypedDict):
    """The evacuation of a node. `data` lists the first of the `data_count` volumes that stay on its local storages.
    `obstacle` is the reason why the evacuation would be refused."""

    guests: list[PlannedMigration]
    jobs: list[MovedJob]
    data: list[LocalData]
    data_count: int
    warnings: list[str]
    obstacle: str


class PlanEvacuation(Request[EvacuationPlan], tag="cluster.evacuation-plan"):
    """Without `evacuate`, only the data that stays on the node, including its guests' disks."""

    node: str
    evacuate: bool = True
    user: str = "root@pam"
    retire_ceph: bool = False


class RemovedNode(TypedDict):
    """A removed node. `undo_until_s` is 0 if the removal cannot be undone. `left` indicates that the node itself left
    the cluster."""

    node: str
    node_id: int
    time_s: int
    user: str
    left: bool
    undo_until_s: int


class RemovedNodes(Request[list[RemovedNode]], tag="cluster.removed-nodes"):
    """Newest first."""


class RemovalUndone(TypedDict):
    warnings: list[str]  # about files that could not be restored


class UndoRemoval(Request[RemovalUndone], tag="cluster.undo-removal"):
    node: str
    user: str = "root@pam"


class Removal(msgspec.Struct, frozen=True):
    time_s: int
    user: Annotated[str, msgspec.Meta(max_length=200)]


class Admission(msgspec.Struct, frozen=True):
    corosync_conf: str
    corosync_authkey: Annotated[str, msgspec.Meta(pattern=r"^[\u0000-\u00ff]*$")]  # its bytes as Latin-1 text


class MembershipStatus(msgspec.Struct, frozen=True):
    """Only a member with quorum grants an `admission`. Any other returns its committed corosync.conf as
    `configuration`, and the `version` of its host's file. No field is set if the member does not know the sender."""

    removed: Removal | None = None
    admission: Admission | None = None
    configuration: str = ""
    version: int = 0

    @property
    def is_final(self) -> bool:
        return self.removed is not None or self.admission is not None


class MembershipQuery(msgspec.Struct, frozen=True):
    """The body of `PeerStanding`. The last two fields are as in the response; 0.4.0 sends neither."""

    node: str
    fingerprint: str
    configuration: str | None = None
    version: int = 0


class PeerStanding(Request[MembershipStatus], tag="peer.standing"):
    """A node checks whether it is still a member. `proof` is made with the corosync key that it has."""

    node_id: int
    proof: Secret
    body: bytes


class UndoableJoin(TypedDict):
    cluster: str
    time_s: int
    backup: str
    undo_until_s: int


class StoreBackup(TypedDict):
    name: str
    time_s: int
    size: int


class StateBeforeJoin(TypedDict):
    joined: UndoableJoin | None
    copies: list[StoreBackup]  # newest first


class FormerStores(Request[StateBeforeJoin], tag="cluster.former-stores"):
    pass


class UndoJoin(Request[TaskStarted], tag="cluster.undo-join"):
    """Leaves the cluster and restores the state from before the join. `force` is as for LeaveCluster."""

    force: bool = False
    user: str = "root@pam"


class ContentInUse(TypedDict):
    """The SHA-1 digests of files and mount points (by path), storages (by section header), mappings and VNets.

    `guests` are the IDs in use, and `granted` the free IDs that have permissions. `disks` has a digest of each
    disk's location, by guest ID. `ceph_fsid` is empty unless the cluster has deployed Ceph."""

    files: dict[str, str]
    storages: dict[str, str]
    guests: list[int]
    mounts: dict[str, str]
    mappings: dict[str, str]
    vnets: dict[str, str]
    granted: list[int]
    disks: dict[str, list[str]]
    ceph_fsid: str


class ContentTaken(Request[ContentInUse], tag="cluster.content-taken"):
    user: str = "root@pam"


ImportOutcome = Literal["kept", "renamed", "re-numbered", "dropped"]


@dataclass(frozen=True, slots=True)
class ImportItem:
    """An item to import. `becomes` is the outcome, and `sentence` explains it."""

    path: str
    what: str
    becomes: ImportOutcome
    sentence: str


class PlanImport(Request[list[ImportItem]], tag="cluster.plan-import"):
    """Previews the import of this node's configuration into a cluster without conflicting names or IDs."""

    user: str = "root@pam"


class Rename(Request[TaskStarted], tag="cluster.rename"):
    """Renames `node`, or the cluster if `node` is empty."""

    name: str
    node: str = ""
    user: str = "root@pam"


@dataclass(frozen=True, slots=True)
class Preview:
    """A preview of a task. `obstacle` is the reason why the task would currently be rejected, or empty."""

    steps: tuple[str, ...]
    warnings: tuple[str, ...] = ()
    obstacle: str = ""


class Plan(Request[Preview], tag="cluster.plan"):
    """A dry run of `asked`: its checks run, also on the peer, and nothing changes."""

    asked: CreateCluster | JoinCluster | LeaveCluster | AddNode | Rename
    user: str = "root@pam"


class PlanUndoRemoval(Request[Preview], tag="cluster.plan-undo-removal"):
    node: str
    user: str = "root@pam"


class CertificateRenewal(TypedDict):
    renewed: bool
    fingerprint: str


class RenewCertificate(Request[CertificateRenewal], tag="node.renew-certificate"):
    """Issues a new certificate if this node has no usable one, or always with `force`."""

    force: bool = False
    user: str = "root@pam"


@dataclass(frozen=True, slots=True)
class KeyRotationPlan(Preview):
    """`manual` describes the secrets that only an administrator can change."""

    manual: tuple[str, ...] = ()


class PlanKeyRotation(Request[KeyRotationPlan], tag="cluster.plan-key-rotation"):
    user: str = "root@pam"


class RotateKeys(Request[TaskStarted], tag="cluster.rotate-keys"):
    user: str = "root@pam"
