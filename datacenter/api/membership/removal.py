"""/cluster/config: remove a node, leave the cluster, and undo a removal or a join."""

from __future__ import annotations

from cluster.control.membership_requests import (
    EvacuationPlan,
    FormerStores,
    LeaveCluster,
    Plan,
    PlanEvacuation,
    Preview,
    RemovalPlan,
    RemovalPreview,
    RemovedNode,
    RemovedNodes,
    RemoveNode,
    StateBeforeJoin,
    UndoJoin,
    UndoRemoval,
)
from datacenter import gateway
from datacenter.api.call import Call
from datacenter.api.endpoint import Endpoint, NoParameters, Parameters
from datacenter.api.monitoring.nodes import NodeParameters
from datacenter.api.pass_through import asks
from datacenter.api.permission import AUDIT, ROOT

REMOVE_TIMEOUT_S = 60.0  # a majority's acknowledgement, the node's own leaving, a reload of corosync on every member


class LeaveParameters(Parameters, kw_only=True, rename="kebab"):
    force: bool = False


class SeparateParameters(LeaveParameters, kw_only=True, rename="kebab"):
    """With `force`, away and yet alive nodes forbid leaving but for `even-if-alive`."""

    even_if_alive: bool = False
    evacuate: bool = False


class RemovalParameters(NodeParameters, kw_only=True, rename="kebab"):
    """`gone-for-good` declares that the node never comes back: half of the votes is enough then."""

    gone_for_good: bool = False


class RemovalTaskParameters(RemovalParameters, kw_only=True):
    """`evacuate` first migrates the node's guests and replication jobs to other nodes. `retire-ceph` then destroys its
    Ceph daemons, after moving their data. An offline node counts as permanently lost for that."""

    evacuate: bool = False
    retire_ceph: bool = False


class EvacuationParameters(NodeParameters, kw_only=True, rename="kebab"):
    """With `evacuate=0`, the guests' disks are listed as data that stays. `retire-ceph` includes Ceph's review."""

    evacuate: bool = True
    retire_ceph: bool = False


async def leave(call: Call, params: SeparateParameters) -> str:
    return (await gateway.call(_leaving(call, params)))["upid"]


async def leaving_plan(call: Call, params: SeparateParameters) -> Preview:
    return await gateway.call(Plan(_leaving(call, params), call.user), timeout_s=REMOVE_TIMEOUT_S)


def _leaving(call: Call, params: SeparateParameters) -> LeaveCluster:
    return LeaveCluster(
        force=params.force, even_if_alive=params.even_if_alive, evacuate=params.evacuate, user=call.user
    )


async def undo_join(call: Call, params: LeaveParameters) -> str:
    return (await gateway.call(UndoJoin(force=params.force, user=call.user)))["upid"]


async def former_stores(_call: Call, _params: NoParameters) -> StateBeforeJoin:
    return await gateway.call(FormerStores())


async def remove_node(call: Call, params: RemovalParameters) -> None:
    request = RemoveNode(node=params.node, gone=params.gone_for_good, user=call.user)
    await gateway.call(request, timeout_s=REMOVE_TIMEOUT_S)


async def begin_removal(call: Call, params: RemovalTaskParameters) -> str:
    request = RemoveNode(
        node=params.node,
        task=True,
        gone=params.gone_for_good,
        evacuate=params.evacuate,
        retire_ceph=params.retire_ceph,
        user=call.user,
    )
    return (await gateway.call(request))["upid"]


async def removal_plan(_call: Call, params: NodeParameters) -> RemovalPreview:
    return await gateway.call(RemovalPlan(node=params.node))


async def removed_nodes(_call: Call, _params: NoParameters) -> list[RemovedNode]:
    return await gateway.call(RemovedNodes())


async def undo_removal(call: Call, params: NodeParameters) -> list[str]:
    undone = await gateway.call(UndoRemoval(node=params.node, user=call.user), timeout_s=REMOVE_TIMEOUT_S)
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
        RemovalPreview,
    ),
    Endpoint(
        "POST",
        "/cluster/config/nodes/{node}/removal",
        "Remove another node from the cluster in a background task.",
        begin_removal,
        ROOT,
        RemovalTaskParameters,
        str,
    ),
    Endpoint(
        "GET",
        "/cluster/config/nodes/{node}/evacuation",
        "Preview where a node's guests and replication jobs would move, and list the data that stays on it.",
        asks(PlanEvacuation, REMOVE_TIMEOUT_S),
        ROOT,
        EvacuationParameters,
        EvacuationPlan,
    ),
    Endpoint(
        "GET", "/cluster/config/removed", "List the nodes that left or were removed from the cluster.", removed_nodes,
        AUDIT, returns=list[RemovedNode],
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
        former_stores, ROOT, returns=StateBeforeJoin,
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
        leaving_plan, ROOT, SeparateParameters, Preview,
    ),
)  # fmt: skip
