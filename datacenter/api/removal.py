"""/cluster/config: taking a node out, letting this one leave, and taking a removal back.

What Proxmox VE has answers as there; the plan, the task and the list of those who are gone are additions.
"""

from __future__ import annotations

from typing import Any

from cluster.control.membership_requests import (
    FormerStores,
    LeaveCluster,
    Plan,
    RemovalPlan,
    RemovedNodes,
    RemoveNode,
    UndoJoin,
    UndoRemoval,
)
from datacenter import gateway
from datacenter.api.call import Call
from datacenter.api.endpoint import Endpoint, NoParameters, Parameters, Row
from datacenter.api.permission import AUDIT, ROOT
from datacenter.api.types import NodeName

REMOVE_TIMEOUT_S = 60.0  # a majority's acknowledgement, the node's own leaving, a reload of corosync on every member


class LeaveParameters(Parameters, kw_only=True, rename="kebab"):
    force: bool = False


class SeparateParameters(LeaveParameters, kw_only=True, rename="kebab"):
    """With `force`, away and yet alive nodes forbid leaving but for `even-if-alive`."""

    even_if_alive: bool = False


class Foretold(Row):
    """A preview of a task. `obstacle` is the reason why the task would currently be rejected, or empty."""

    steps: list[str]
    warnings: list[str]
    obstacle: str


class NodeParameters(Parameters, kw_only=True):
    node: NodeName


class RemovalParameters(NodeParameters, kw_only=True, rename="kebab"):
    """`gone-for-good` declares that the node never comes back: half of the votes is enough then."""

    gone_for_good: bool = False


class Standing(Row):
    nodes: int
    online: int
    expected_votes: int
    present_votes: int
    needed_votes: int
    quorate: bool


class Reference(Row):
    """A reference to the node, and how the removal affects it."""

    path: str
    kind: str
    what: str
    becomes: str


class Removal(Row):
    """A node removal plan. If `declarable` is true, declaring the node permanently lost clears `obstacle`."""

    node: str
    node_id: int
    online: bool
    before: Standing
    after: Standing
    obstacle: str
    warnings: list[str]
    references: list[Reference]
    order: list[str]
    declarable: bool


class Removed(Row):
    """A removed node. `undo_until_s` is 0 if the removal cannot be undone. `left` indicates that the node itself left
    the cluster."""

    node: str
    node_id: int
    time_s: int
    user: str
    left: bool
    undo_until_s: int


class Joined(Row):
    cluster: str
    time_s: int
    backup: str
    undo_until_s: int


class Copy(Row):
    name: str
    time_s: int
    size: int


class Former(Row):
    joined: Joined | None
    copies: list[Copy]


async def leave(call: Call, asked: SeparateParameters) -> str:
    return (await gateway.call(_leaving(call, asked)))["upid"]


async def leaving_plan(call: Call, asked: SeparateParameters) -> dict[str, Any]:
    return await gateway.call(Plan(_leaving(call, asked), call.user), timeout_s=REMOVE_TIMEOUT_S)


def _leaving(call: Call, asked: SeparateParameters) -> LeaveCluster:
    return LeaveCluster(force=asked.force, even_if_alive=asked.even_if_alive, user=call.user)


async def undo_join(call: Call, asked: LeaveParameters) -> str:
    return (await gateway.call(UndoJoin(force=asked.force, user=call.user)))["upid"]


async def former_stores(_call: Call, _asked: NoParameters) -> dict[str, Any]:
    return await gateway.call(FormerStores())


async def remove_node(call: Call, asked: RemovalParameters) -> None:
    request = RemoveNode(node=asked.node, gone=asked.gone_for_good, user=call.user)
    await gateway.call(request, timeout_s=REMOVE_TIMEOUT_S)


async def begin_removal(call: Call, asked: RemovalParameters) -> str:
    request = RemoveNode(node=asked.node, task=True, gone=asked.gone_for_good, user=call.user)
    return (await gateway.call(request))["upid"]


async def removal_plan(_call: Call, asked: NodeParameters) -> dict[str, Any]:
    return await gateway.call(RemovalPlan(node=asked.node))


async def removed_nodes(_call: Call, _asked: NoParameters) -> list[dict[str, Any]]:
    return await gateway.call(RemovedNodes())


async def undo_removal(call: Call, asked: NodeParameters) -> list[str]:
    undone = await gateway.call(UndoRemoval(node=asked.node, user=call.user), timeout_s=REMOVE_TIMEOUT_S)
    return undone["warnings"]


ENDPOINTS = (
    Endpoint(
        "DELETE", "/cluster/config/nodes/{node}", "Remove another node from the cluster.", remove_node, ROOT,
        RemovalParameters,
    ),
    Endpoint(
        "GET",
        "/cluster/config/nodes/{node}/removal",
        "Preview the effect of removing a node on votes and quorum, and list the references to the node.",
        removal_plan,
        AUDIT,
        NodeParameters,
        Removal,
    ),
    Endpoint(
        "POST",
        "/cluster/config/nodes/{node}/removal",
        "Remove another node from the cluster in a background task.",
        begin_removal,
        ROOT,
        RemovalParameters,
        str,
    ),
    Endpoint(
        "GET", "/cluster/config/removed", "List the nodes that left or were removed from the cluster.", removed_nodes,
        AUDIT, returns=list[Removed],
    ),
    Endpoint(
        "POST",
        "/cluster/config/removed/{node}/undo",
        "Undo a node removal within one day. Returns warnings for anything that could not be restored.",
        undo_removal,
        ROOT,
        NodeParameters,
        list[str],
    ),
    Endpoint(
        "GET", "/cluster/config/undo-join",
        "Get the join that can still be undone, and the saved copies of this node's configuration store.",
        former_stores, ROOT, returns=Former,
    ),
    Endpoint(
        "POST", "/cluster/config/undo-join",
        "Leave the cluster and restore this node's previous state, within one day of joining.", undo_join, ROOT,
        LeaveParameters, str,
    ),
    Endpoint(
        "POST", "/cluster/config/leave", "Remove this node from its cluster.", leave, ROOT, SeparateParameters, str
    ),
    Endpoint(
        "GET", "/cluster/config/leave", "Preview leaving the cluster, and check whether absent nodes respond.",
        leaving_plan, ROOT, SeparateParameters, Foretold,
    ),
)  # fmt: skip
