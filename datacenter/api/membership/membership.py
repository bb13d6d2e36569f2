"""/cluster/config: create or join a cluster, add a node, and read corosync.conf, whose values stay strings."""

from __future__ import annotations

from typing import Any

import msgspec

from cluster.control.host_requests import QdeviceStatus
from cluster.control.membership_requests import (
    AddedNode,
    AddNode,
    ClusterConfig,
    CreateCluster,
    JoinCluster,
    JoinInfo,
    JoinInformation,
    RetireNode,
    SetRole,
    UndoAddNode,
)
from cluster.secret import Secret
from datacenter import gateway
from datacenter.api.call import Call
from datacenter.api.endpoint import Endpoint, NoParameters, OpenRow, Parameters, Row
from datacenter.api.pass_through import asks
from datacenter.api.permission import AUDIT, PUBLIC, ROOT
from datacenter.api.types import (
    Address,
    ClusterName,
    Coefficient,
    Count,
    Fingerprint,
    Host,
    LinkText,
    NodeId,
    NodeName,
    Password,
    Token,
    Votes,
    VotesAtLeastOne,
    plain_link,
)

API_VERSION = 1
# Adding a node takes a lock, a majority's acknowledgement and a reload of corosync on every member.
ADD_TIMEOUT_S = 60.0


class LinkParameters(Parameters, kw_only=True):
    link0: LinkText | None = None
    link1: LinkText | None = None
    link2: LinkText | None = None
    link3: LinkText | None = None
    link4: LinkText | None = None
    link5: LinkText | None = None
    link6: LinkText | None = None
    link7: LinkText | None = None

    def links(self) -> dict[int, str]:
        texts = {number: getattr(self, f"link{number}") for number in range(8)}
        return {number: plain_link(text) for number, text in texts.items() if text is not None}


class CreateParameters(LinkParameters, kw_only=True):
    clustername: ClusterName
    nodeid: NodeId | None = None
    votes: VotesAtLeastOne | None = None
    token_coefficient: Coefficient = msgspec.field(default=125, name="token-coefficient")


class JoiningParameters(LinkParameters, kw_only=True):
    """The parameters that both ways of joining share."""

    nodeid: NodeId | None = None
    votes: Votes | None = None
    force: bool = False
    brings: bool = msgspec.field(default=False, name="import")
    witness: bool = False
    replace: bool = False


class RetireParameters(LinkParameters, kw_only=True):
    node: NodeName
    address: Address
    dry_run: bool = False


class RoleParameters(Parameters, kw_only=True):
    node: NodeName
    witness: bool


class JoinParameters(JoiningParameters, kw_only=True):
    hostname: Host
    fingerprint: Fingerprint
    password: Password


class AddParameters(LinkParameters, kw_only=True):
    node: NodeName
    nodeid: NodeId | None = None
    votes: Votes | None = None
    force: bool = False
    new_node_ip: Address | None = None
    apiversion: Count = 0


class UndoParameters(Parameters, kw_only=True):
    node: NodeName
    undo_token: Token


class JoinInfoParameters(Parameters, kw_only=True):
    node: NodeName | None = None


class ConfiguredNode(OpenRow):
    """A node's section in corosync.conf, including `ring0_addr` to `ring7_addr` and all other keys. All values are
    strings."""

    node: str
    name: str
    nodeid: str


class ListedNode(OpenRow):
    """A node's section in corosync.conf, plus the address and fingerprint used to connect to the node."""

    name: str
    nodeid: str
    pve_addr: str
    pve_fp: str


class JoinInformationRow(Row):
    preferred_node: str
    config_digest: str
    totem: dict[str, Any]
    nodelist: list[ListedNode]


async def create(call: Call, params: CreateParameters) -> str:
    request = CreateCluster(
        clustername=params.clustername,
        links=params.links(),
        nodeid=params.nodeid,
        votes=params.votes,
        token_coefficient=params.token_coefficient,
        user=call.user,
    )
    return (await gateway.call(request))["upid"]


async def join(call: Call, params: JoinParameters) -> str:
    fingerprint, password = params.fingerprint.upper(), Secret(params.password)
    return await join_at(
        JoinCluster(hostname=params.hostname, fingerprint=fingerprint, password=password), call, params
    )


async def join_at(peer: JoinCluster, call: Call, params: JoiningParameters) -> str:
    """`peer` has the address and the credentials. Returns the task's UPID."""
    request = msgspec.structs.replace(
        peer,
        links=params.links(),
        nodeid=params.nodeid,
        votes=params.votes,
        force=params.force,
        brings=params.brings,
        witness=params.witness,
        replace=params.replace,
        user=call.user,
    )
    return (await gateway.call(request))["upid"]


async def add_node(call: Call, params: AddParameters) -> AddedNode:
    request = AddNode(
        node=params.node,
        links=params.links(),
        nodeid=params.nodeid,
        votes=params.votes,
        force=params.force,
        new_node_ip=params.new_node_ip,
        apiversion=params.apiversion,
        user=call.user,
    )
    return await gateway.call(request, timeout_s=ADD_TIMEOUT_S)


async def retire_node(call: Call, params: RetireParameters) -> None:
    request = RetireNode(params.node, params.address, params.links(), params.dry_run, call.user)
    await gateway.call(request, timeout_s=ADD_TIMEOUT_S)


async def undo_add_node(_call: Call, params: UndoParameters) -> None:
    await gateway.call(UndoAddNode(node=params.node, undo_token=Secret(params.undo_token)), timeout_s=ADD_TIMEOUT_S)


async def join_information(_call: Call, params: JoinInfoParameters) -> JoinInformation:
    return await gateway.call(JoinInfo(node=params.node))


async def nodes(_call: Call, _params: NoParameters) -> list[dict[str, str]]:
    return (await gateway.call(ClusterConfig()))["nodes"]


async def totem(_call: Call, _params: NoParameters) -> dict[str, object] | None:
    return (await gateway.call(ClusterConfig()))["totem"]


async def api_version(_call: Call, _params: NoParameters) -> int:
    return API_VERSION


async def qdevice(_call: Call, _params: NoParameters) -> dict[str, str]:
    return await gateway.call(QdeviceStatus())


ENDPOINTS = (
    Endpoint(
        "PUT",
        "/cluster/config/nodes/{node}/role",
        "Make a node a witness node, which runs no guests, or a full node.",
        asks(SetRole),
        ROOT,
        RoleParameters,
    ),
    Endpoint("GET", "/cluster/config/qdevice", "Get the QDevice status.", qdevice, AUDIT, returns=dict[str, str]),
    Endpoint(
        "POST",
        "/cluster/config",
        "Create a cluster with this node as its first member.",
        create,
        ROOT,
        CreateParameters,
        str,
    ),
    Endpoint(
        "GET",
        "/cluster/config/join",
        "Get the information that a node needs to join the cluster.",
        join_information,
        AUDIT,
        JoinInfoParameters,
        JoinInformationRow,
    ),
    Endpoint("POST", "/cluster/config/join", "Join this node to an existing cluster.", join, ROOT, JoinParameters, str),
    Endpoint(
        "GET",
        "/cluster/config/nodes",
        "List the nodes in the corosync configuration.",
        nodes,
        AUDIT,
        returns=list[ConfiguredNode],
    ),
    Endpoint(
        "POST",
        "/cluster/config/nodes/{node}",
        "Add a node to the cluster. Called by the joining node.",
        add_node,
        ROOT,
        AddParameters,
        AddedNode,
        secret=True,
    ),
    Endpoint(
        "POST",
        "/cluster/config/nodes/{node}/retire",
        "Retire a dead node, and keep its guests and settings. Called by the node that replaces it.",
        retire_node,
        ROOT,
        RetireParameters,
    ),
    # Public: the joining node's ticket may no longer be valid. The undo token works for this one addition.
    Endpoint(
        "POST",
        "/cluster/config/nodes/{node}/undo",
        "Undo the addition of a node that never came online.",
        undo_add_node,
        PUBLIC,
        UndoParameters,
    ),
    Endpoint(
        "GET", "/cluster/config/apiversion", "Get the version of the cluster join API.", api_version, AUDIT, returns=int
    ),
    Endpoint(
        "GET",
        "/cluster/config/totem",
        "Get the totem section of the corosync configuration.",
        totem,
        AUDIT,
        returns=dict[str, Any] | None,
    ),
)
