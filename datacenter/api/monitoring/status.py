"""/cluster: who is in the cluster and how it stands, in the rows clients know."""

from __future__ import annotations

from typing import Any, Literal

from msgspec import UNSET, UnsetType, field

from cluster.control.vnet_requests import ZoneStatuses, ZoneStatusRow
from cluster.model import ClusterState, NodeState
from datacenter import gateway
from datacenter.api.call import Call
from datacenter.api.endpoint import Endpoint, NoParameters, Parameters, Row
from datacenter.api.guest_rows import guest_rows
from datacenter.api.monitoring.figures import node_figures
from datacenter.api.monitoring.snapshot import cluster_state
from datacenter.api.permission import AUDIT, NODE_AUDIT, SIGNED_IN, perm, permitted
from datacenter.api.storage import pools, storages
from datacenter.api.types import Flag

HOST_ZONE = "localnetwork"


class ResourcesParameters(Parameters, kw_only=True):
    type: Literal["vm", "storage", "node", "sdn"] | None = None


class StatusRow(Row):
    """The cluster, or one node; fields of the other kind are absent."""

    type: Literal["cluster", "node"]
    id: str
    name: str
    version: int | UnsetType = UNSET
    nodes: int | UnsetType = UNSET
    quorate: Flag | UnsetType = UNSET
    nodeid: int | UnsetType = UNSET
    ip: str | UnsetType = UNSET
    local: Flag | UnsetType = UNSET
    online: Flag | UnsetType = UNSET
    level: str | UnsetType = UNSET


class NodeRow(Row):
    id: str
    type: Literal["node"]
    node: str
    status: Literal["online", "offline", "unknown"]
    level: str
    witness: Flag | UnsetType = UNSET
    maxcpu: int | UnsetType = UNSET
    maxmem: int | UnsetType = UNSET
    maxdisk: int | UnsetType = UNSET
    cpu: float | UnsetType = UNSET
    mem: int | UnsetType = UNSET
    disk: int | UnsetType = UNSET
    uptime: int | UnsetType = UNSET


class ResourceRow(Row):
    """A cluster resource. Fields that do not apply to its type are omitted."""

    id: str
    type: Literal["node", "storage", "pool", "qemu", "lxc", "sdn", "network"]
    node: str | UnsetType = UNSET
    witness: Flag | UnsetType = UNSET
    status: str | UnsetType = UNSET
    level: str | UnsetType = UNSET
    maxcpu: int | UnsetType = UNSET
    maxmem: int | UnsetType = UNSET
    maxdisk: int | UnsetType = UNSET
    cpu: float | UnsetType = UNSET
    mem: int | UnsetType = UNSET
    disk: int | UnsetType = UNSET
    uptime: int | UnsetType = UNSET
    storage: str | UnsetType = UNSET
    plugintype: str | UnsetType = UNSET
    content: str | UnsetType = UNSET
    shared: Flag | UnsetType = UNSET
    avail: int | UnsetType = UNSET
    pool: str | UnsetType = UNSET
    sdn: str | UnsetType = UNSET
    network: str | UnsetType = UNSET
    network_type: Literal["zone"] | UnsetType = field(default=UNSET, name="network-type")
    reason: str | UnsetType = UNSET
    since: float | UnsetType = UNSET
    vmid: int | UnsetType = UNSET
    name: str | UnsetType = UNSET
    template: Flag | UnsetType = UNSET
    tags: str | UnsetType = UNSET
    lock: str | UnsetType = UNSET
    adopted: Flag | UnsetType = UNSET
    memhost: int | UnsetType = UNSET
    netin: int | UnsetType = UNSET
    netout: int | UnsetType = UNSET
    diskread: int | UnsetType = UNSET
    diskwrite: int | UnsetType = UNSET


async def cluster_status(_call: Call, _asked: NoParameters) -> list[dict[str, Any]]:
    state = await cluster_state()
    return [*_cluster_rows(state), *(_node_row(state, node) for node in state.nodes)]


async def resources(call: Call, asked: ResourcesParameters) -> list[Any]:
    match asked.type:
        case "node":
            return await node_rows(call)
        case "vm":
            return await guest_rows(call)
        case "storage":
            return await storages.resource_storages(call)
        case "sdn":
            return [*map(_sdn_row, await gateway.call(ZoneStatuses(call.user)))]
    state, guests, storage_rows, zones, visible_pools = await gateway.together(
        cluster_state(),
        guest_rows(call),
        storages.resource_storages(call),
        gateway.call(ZoneStatuses(call.user)),
        pools.visible_pools(call),
    )
    return [
        *await _node_rows(call, state),
        *guests,
        *storage_rows,
        *map(_sdn_row, zones),
        *await _host_network_rows(call, state),
        *(_network_row(each["node"], each["zone"], each["status"]) for each in zones),
        *({"id": f"/pool/{pool['poolid']}", "type": "pool", "pool": pool["poolid"]} for pool in visible_pools),
    ]


def _sdn_row(zone: ZoneStatusRow) -> dict[str, Any]:
    """A zone on a node, as Proxmox VE listed it before it had `network` rows."""
    node, name = zone["node"], zone["zone"]
    return {"id": f"sdn/{node}/{name}", "type": "sdn", "sdn": name, "node": node, "status": zone["status"]}


def _network_row(node: str, zone: str, status: str) -> dict[str, Any]:
    row = {"id": f"network/{node}/zone/{zone}", "type": "network", "network-type": "zone", "network": zone}
    return row | {"node": node, "status": status}


async def _host_network_rows(call: Call, state: ClusterState) -> list[dict[str, Any]]:
    """The zone that stands for each node's own bridges."""
    if not await permitted(call, perm(f"/sdn/zones/{HOST_ZONE}", "SDN.Audit")):
        return []
    return [_network_row(node.name, HOST_ZONE, "ok") for node in state.guest_nodes]


async def node_rows(call: Call) -> list[dict[str, Any]]:
    return await _node_rows(call, await cluster_state())


async def _node_rows(call: Call, state: ClusterState) -> list[dict[str, Any]]:
    """Every node. Those that the caller may audit have their usage."""
    return [
        node_row(node) | (node_figures(node) if await permitted(call, NODE_AUDIT.at({"node": node.name})) else {})
        for node in state.nodes
    ]


def node_row(node: NodeState) -> dict[str, Any]:
    row = {"id": f"node/{node.name}", "type": "node", "node": node.name, "status": status_word(node), "level": ""}
    return {**row, "witness": 1} if node.is_witness else row


def status_word(node: NodeState) -> str:
    return {True: "online", False: "offline", None: "unknown"}[node.online]


def _cluster_rows(state: ClusterState) -> list[dict[str, Any]]:
    if not state.in_cluster:
        return []
    quorate = state.quorum is not None and state.quorum.quorate
    return [
        {
            "type": "cluster",
            "id": "cluster",
            "name": state.name,
            "version": state.config_version,
            "nodes": len(state.nodes),
            "quorate": int(quorate),
        }
    ]


def _node_row(state: ClusterState, node: NodeState) -> dict[str, Any]:
    row: dict[str, Any] = {
        "type": "node",
        "id": f"node/{node.name}",
        "name": node.name,
        "nodeid": node.node_id if state.in_cluster else 0,
        "local": int(node.local),
        "online": int(bool(node.online) or (node.local and not state.in_cluster)),
        "level": "",
    }
    return row | ({"ip": node.address} if node.address else {})


ENDPOINTS = (
    Endpoint(
        "GET",
        "/cluster/status",
        "Get the status of the cluster and its nodes.",
        cluster_status,
        AUDIT,
        returns=list[StatusRow],
    ),
    Endpoint(
        "GET",
        "/cluster/resources",
        "List the cluster resources: nodes, guests, storages, SDN zones and pools.",
        resources,
        SIGNED_IN,
        ResourcesParameters,
        list[ResourceRow],
    ),
)
