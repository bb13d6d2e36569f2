"""Requests about the cluster's configuration: read it, create a cluster, join or leave one, admit or remove a node."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from cluster.control.conversation import Handler
from cluster.control.membership_requests import (
    AddNode,
    ClusterConfig,
    CreateCluster,
    DecodeInvitation,
    JoinCluster,
    JoinInfo,
    LeaveCluster,
    RemovalPlan,
    RemovedNodes,
    RemoveNode,
    UndoAddNode,
    UndoRemoval,
)
from cluster.control.request import Request, as_plain
from cluster.corosync import conf
from cluster.errors import Conflict, NotFound, NotInCluster, Unavailable
from cluster.membership.join import invitation
from cluster.membership.join.link_choice import likely_addresses
from cluster.message import Message

if TYPE_CHECKING:
    from cluster.node.parts import Parts

NOT_CLUSTERED = Message("This node is not in a cluster.")


def handlers(node: Parts) -> dict[type[Request], Handler]:
    async def config(request: ClusterConfig) -> Any:
        document = node.document()
        if document is None:
            return {"totem": None, "nodes": [], "digest": "", "fault": node.configuration_fault()}
        return {
            "totem": document.totem_section(),
            "nodes": [{**section, "node": section.get("name", "")} for section in document.node_sections()],
            "digest": conf.digest(document.source),
            "fault": node.configuration_fault(),
        }

    async def join_info(request: JoinInfo) -> Any:
        document = node.document()
        if document is None:
            raise NotInCluster("node is not in a cluster, no join info available!")
        preferred = request.node or node.options.name
        if document.node(preferred) is None:
            raise NotFound(Message("No node named {preferred} is part of the cluster.", preferred=preferred))
        state = node.publisher.state
        nodes = []
        for section in document.node_sections():
            shown = state.node(section.get("name", "")) if state is not None else None
            address, fingerprint = (shown.address, shown.fingerprint) if shown is not None else ("", "")
            nodes.append({**section, "pve_addr": address or section.get("ring0_addr", ""), "pve_fp": fingerprint})
        return {
            "preferred_node": preferred,
            "config_digest": conf.digest(document.source),
            "totem": document.totem_section(),
            "nodelist": nodes,
        }

    async def decode(request: DecodeInvitation) -> Any:
        read = invitation.decode(request.text)
        return as_plain(invitation.describe(read, await likely_addresses(node.host, dict(read.links))))

    async def create(request: CreateCluster) -> Any:
        check_free(node)
        return {"upid": node.workflows.create(request)}

    async def join(request: JoinCluster) -> Any:
        if not request.force:
            check_free(node)
        return {"upid": node.workflows.join(request)}

    async def add_node(request: AddNode) -> Any:
        check_clustered(node)
        return await node.workflows.add_node(request)

    async def undo_add_node(request: UndoAddNode) -> Any:
        await node.workflows.undo_add_node(request)

    async def leave(request: LeaveCluster) -> Any:
        check_clustered(node)
        return {"upid": node.workflows.leave(request)}

    async def removal_plan(request: RemovalPlan) -> Any:
        check_clustered(node)
        return await node.workflows.plan_removal(request.node)

    async def remove_node(request: RemoveNode) -> Any:
        check_clustered(node)
        return await node.workflows.remove_node(request, node.access.rotation.after_removal)

    async def removed_nodes(request: RemovedNodes) -> Any:
        return await node.workflows.removed_nodes()

    async def undo_removal(request: UndoRemoval) -> Any:
        check_clustered(node)
        return await node.workflows.undo_removal(request)

    return {
        ClusterConfig: config,
        JoinInfo: join_info,
        DecodeInvitation: decode,
        CreateCluster: create,
        JoinCluster: join,
        AddNode: add_node,
        UndoAddNode: undo_add_node,
        LeaveCluster: leave,
        RemovalPlan: removal_plan,
        RemoveNode: remove_node,
        RemovedNodes: removed_nodes,
        UndoRemoval: undo_removal,
    }


def check_clustered(node: Parts) -> None:
    if node.document() is None:
        raise Unavailable(fault) if (fault := node.local_store.configuration_fault) else NotInCluster(NOT_CLUSTERED)


def check_free(node: Parts) -> None:
    document = node.document()
    if document is not None:
        raise Conflict(
            Message("This node is already a member of the cluster {cluster_name}.", cluster_name=document.cluster_name)
        )
    if node.local_store.replica.blank:
        raise Conflict(Message("This node is joining a cluster right now."))
    if node.local_store.clustered:
        raise Conflict(f"This node is in a cluster already. {node.local_store.configuration_fault}")
