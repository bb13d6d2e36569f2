"""/cluster/config: rename a node or the cluster. Not in Proxmox VE."""

from __future__ import annotations

from cluster.control import membership_requests
from cluster.control.membership_requests import Preview
from datacenter import gateway
from datacenter.api.call import Call
from datacenter.api.endpoint import Endpoint, Parameters
from datacenter.api.permission import ROOT
from datacenter.api.types import ClusterName, NodeName

PLAN_TIMEOUT_S = 35.0


class NodeParameters(Parameters, kw_only=True):
    node: NodeName
    name: NodeName


class ClusterParameters(Parameters, kw_only=True):
    clustername: ClusterName


async def rename_node(call: Call, params: NodeParameters) -> str:
    return (await gateway.call(membership_requests.Rename(params.name, params.node, call.user)))["upid"]


async def rename_cluster(call: Call, params: ClusterParameters) -> str:
    return (await gateway.call(membership_requests.Rename(params.clustername, "", call.user)))["upid"]


async def node_plan(call: Call, params: NodeParameters) -> Preview:
    return await _plan(call, membership_requests.Rename(params.name, params.node, call.user))


async def cluster_plan(call: Call, params: ClusterParameters) -> Preview:
    return await _plan(call, membership_requests.Rename(params.clustername, "", call.user))


async def _plan(call: Call, params: membership_requests.Rename) -> Preview:
    return await gateway.call(membership_requests.Plan(params, call.user), timeout_s=PLAN_TIMEOUT_S)


ENDPOINTS = (
    Endpoint(
        "POST", "/cluster/config/nodes/{node}/rename", "Rename a node in a background task.", rename_node, ROOT,
        NodeParameters, str,
    ),
    Endpoint(
        "GET", "/cluster/config/nodes/{node}/rename", "Preview the steps for renaming a node.", node_plan, ROOT,
        NodeParameters, Preview,
    ),
    Endpoint(
        "POST", "/cluster/config/rename", "Rename the cluster in a background task.", rename_cluster, ROOT,
        ClusterParameters, str,
    ),
    Endpoint(
        "GET", "/cluster/config/rename", "Preview the steps for renaming the cluster.", cluster_plan, ROOT,
        ClusterParameters, Preview,
    ),
)  # fmt: skip
