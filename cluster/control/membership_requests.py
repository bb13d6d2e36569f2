"""Requests about cluster membership: create, join, leave, remove and rename."""

from __future__ import annotations

from cluster.control.request import Request
from cluster.secret import Secret


class ClusterConfig(Request, tag="cluster.config"):
    """→ {totem: {...}|null, nodes: [{name, nodeid, quorum_votes, ringN_addr…, node}], digest, fault}: what holds of
    corosync.conf, values as strings. `fault` says what is wrong with the committed file."""


class JoinInfo(Request, tag="cluster.join-info"):
    """→ the object of GET /cluster/config/join (control-plane reference §3.1). Raises NotInCluster."""

    node: str | None = None


class CreateCluster(Request, tag="cluster.create"):
    """→ {upid}. `links` maps link number to "address[,priority=n]" as PVE writes link strings.
    Raises Conflict, InvalidInput."""

    clustername: str
    links: dict[int, str] = {}
    nodeid: int | None = None
    votes: int | None = None
    token_coefficient: int = 125
    user: str = "root@pam"


class JoinCluster(Request, tag="cluster.join"):
    """→ {upid}. Raises Conflict when already in a cluster (without force), InvalidInput. With
    `token` no password is needed; `brings`: what this node has of its own comes along."""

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


class DecodeInvitation(Request, tag="cluster.decode-invitation"):
    """Read a pasted join string, asking no other node. → {address, fingerprint, cluster_name,
    links: [{number, peer_address, address}], warnings: [str], token, cluster_uuid}. Raises InvalidInput (field
    `invitation`).

    A link's `address` is the one this node would take there by itself, empty where there is none."""

    text: str


class AddNode(Request, tag="cluster.add-node"):
    """The peer's side of a join. → {corosync_authkey (latin-1 text of the key's bytes),
    corosync_conf, cluster_uuid, undo_token, warnings: [str]}."""

    node: str
    links: dict[int, str] = {}
    nodeid: int | None = None
    votes: int | None = None
    force: bool = False
    new_node_ip: str | None = None
    apiversion: int = 0
    user: str = "root@pam"


class UndoAddNode(Request, tag="cluster.undo-add-node"):
    """Take back an AddNode whose joiner gave up, if that node was never seen online since. → null.

    `undo_token` is the secret AddNode returned; it is good for this one addition only, until the joiner is online.
    """

    node: str
    undo_token: Secret


class LeaveCluster(Request, tag="cluster.leave"):
    """→ {upid}. This node leaves its cluster and becomes stand-alone. With `force` also where the cluster cannot be
    asked, for want of quorum; a node that is away and answers yet forbids that but for `even_if_alive`. Raises
    NotInCluster, Conflict; a refusal for want of quorum is the task's outcome."""

    force: bool = False
    even_if_alive: bool = False
    user: str = "root@pam"


class RemovalPlan(Request, tag="cluster.removal-plan"):
    """What taking `node` out would mean. → {node, node_id, online, before, after, obstacle, warnings: [str],
    references: [{path, kind, what, becomes}], order: [str], declarable}; before and after:
    {nodes, online, expected_votes, present_votes, needed_votes, quorate}. `obstacle` is a sentence where it cannot be
    done as things are, else ""; with `declarable` it can where the node is declared gone for good. Raises NotInCluster,
    NotFound."""

    node: str


class RemoveNode(Request, tag="cluster.remove-node"):
    """Take another node out of the cluster. → {warnings: [str]}, or with `task` at once {upid}. Raises NotInCluster,
    NotFound, Conflict (the asked node itself, the last one), NoQuorum, Busy, OutcomeUnknown; with `task` the last three
    are its outcome. `gone`: the user declares that it never comes back, so half of the votes is enough."""

    node: str
    task: bool = False
    gone: bool = False
    user: str = "root@pam"


class RemovedNodes(Request, tag="cluster.removed-nodes"):
    """→ [{node, node_id, time_s, user, left: bool, undo_until_s}], newest first: who was taken out or left, and until
    when that can be taken back; 0 where it cannot."""


class UndoRemoval(Request, tag="cluster.undo-removal"):
    """Take a removal back, within a day. → {warnings: [str]}: what could not be put back. Raises NotInCluster,
    NotFound, Conflict, NoQuorum, Busy, OutcomeUnknown."""

    node: str
    user: str = "root@pam"


class PeerStanding(Request, tag="peer.standing"):
    """A machine asks whether it still is a member. → {removed: {time_s, user}|null, admission: {corosync_conf,
    corosync_authkey}|null}: the second for one whose removal was taken back, if `proof` shows the key it knew."""

    node_id: int
    proof: Secret
    body: bytes


class FormerStores(Request, tag="cluster.former-stores"):
    """→ {joined: {cluster, time_s, backup, undo_until_s} | null, copies: [{name, time_s, size}]}: the join that may be
    undone now, and the copies of its own store that this node keeps, newest first."""


class UndoJoin(Request, tag="cluster.undo-join"):
    """→ {upid}. This node leaves and is again what it was before. `force` as for leaving. Raises NotFound, Conflict."""

    force: bool = False
    user: str = "root@pam"


class ContentTaken(Request, tag="cluster.content-taken"):
    """→ {files: {path: SHA-1}, storages: {head: SHA-1}, guests: [number]}: what a joining node's own files could
    collide with. Nothing secret is named."""

    user: str = "root@pam"


class PlanImport(Request, tag="cluster.plan-import"):
    """→ [{path, what, becomes, sentence}]: what would become of this node's own configuration in a cluster that has
    nothing of the same names and numbers; empty where the node has none. `becomes`: kept, renamed, re-numbered,
    dropped."""

    user: str = "root@pam"


class Rename(Request, tag="cluster.rename"):
    """Call a node, or with an empty `node` the cluster, `name`. → {upid}. Raises InvalidInput, NotInCluster, Conflict;
    what stands against it is the task's outcome."""

    name: str
    node: str = ""
    user: str = "root@pam"


class Plan(Request, tag="cluster.plan"):
    """What the workflow of `asked` would do: its checks are made, on the other node as well, and nothing is changed.
    → {steps: [sentence], warnings: [sentence], obstacle}: `obstacle` is why it would be refused now, else "". Raises
    InvalidInput as that request does."""

    asked: CreateCluster | JoinCluster | LeaveCluster | AddNode | Rename
    user: str = "root@pam"


class PlanUndoRemoval(Request, tag="cluster.plan-undo-removal"):
    """What taking the removal of `node` back would do. → as Plan."""

    node: str
    user: str = "root@pam"


class RenewCertificate(Request, tag="node.renew-certificate"):
    """This node's certificate, made anew where there is none fit for use, or with `force` in any case. → {renewed,
    fingerprint}. Raises NoQuorum, Unavailable."""

    force: bool = False
    user: str = "root@pam"
