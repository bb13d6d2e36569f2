"""/cluster/config/tokens: manage join tokens, and join with one."""

from __future__ import annotations

from cluster.control.membership_requests import AddedNode, DecodeInvitation, JoinCluster
from cluster.control.token_requests import (
    JoinTokenRow,
    NewJoinToken,
    TokenAccepted,
    TokenAdd,
    TokenCreate,
    TokenOpen,
    TokenRetire,
    TokenRevoke,
    TokenRows,
)
from cluster.errors import InvalidInput
from cluster.secret import Secret
from datacenter import gateway
from datacenter.api.call import Call
from datacenter.api.endpoint import Endpoint, NoParameters, Parameters, Row
from datacenter.api.membership.membership import (
    ADD_TIMEOUT_S,
    AddParameters,
    JoinInformationRow,
    JoiningParameters,
    RetireParameters,
    join_at,
)
from datacenter.api.permission import AUDIT, PUBLIC, ROOT
from datacenter.api.types import Count, Filter, LongText, Time, Token

NO_TOKEN = "There is no join token in it. Create one with POST /cluster/config/tokens, or use the peer's password."


class NewToken(Parameters, kw_only=True):
    name: Filter
    uses: Count = 1
    hours: Count = 3


class NamedToken(Parameters, kw_only=True):
    name: Filter


class ShownToken(Parameters, kw_only=True):
    """A joining node's token, the UUID of the cluster (empty for any), and the node's clock."""

    token: Token
    cluster: Token | None = None
    time: Time


class AddWithToken(AddParameters, kw_only=True):
    token: Token
    cluster: Token | None = None
    time: Time


class RetireWithToken(RetireParameters, kw_only=True):
    token: Token
    cluster: Token | None = None
    time: Time


class InvitedParameters(JoiningParameters, kw_only=True):
    """`invitation` is join information that contains a join token."""

    invitation: LongText


class Opened(Row):
    apiversion: int
    information: JoinInformationRow


async def create(call: Call, params: NewToken) -> NewJoinToken:
    return await gateway.call(TokenCreate(name=params.name, uses=params.uses, hours=params.hours, user=call.user))


async def rows(_call: Call, _params: NoParameters) -> list[JoinTokenRow]:
    return await gateway.call(TokenRows())


async def revoke(call: Call, params: NamedToken) -> None:
    await gateway.call(TokenRevoke(name=params.name, user=call.user))


async def opened(_call: Call, params: ShownToken) -> TokenAccepted:
    return await gateway.call(TokenOpen(token=Secret(params.token), cluster=params.cluster or "", time=params.time))


async def add(_call: Call, params: AddWithToken) -> AddedNode:
    request = TokenAdd(
        token=Secret(params.token),
        cluster=params.cluster or "",
        time=params.time,
        node=params.node,
        links=params.links(),
        nodeid=params.nodeid,
        votes=params.votes,
        force=params.force,
        new_node_ip=params.new_node_ip,
        apiversion=params.apiversion,
    )
    return await gateway.call(request, timeout_s=ADD_TIMEOUT_S)


async def retire(_call: Call, params: RetireWithToken) -> None:
    token, cluster = Secret(params.token), params.cluster or ""
    request = TokenRetire(token, cluster, params.time, params.node, params.address, params.links(), params.dry_run)
    await gateway.call(request, timeout_s=ADD_TIMEOUT_S)


async def join(call: Call, params: InvitedParameters) -> str:
    invitation = await gateway.call(DecodeInvitation(text=params.invitation))
    if not invitation["token"]:
        raise InvalidInput(NO_TOKEN, fields={"invitation": NO_TOKEN})
    peer = JoinCluster(
        hostname=invitation["address"],
        fingerprint=invitation["fingerprint"],
        token=Secret(invitation["token"]),
        cluster_uuid=invitation["cluster_uuid"],
    )
    return await join_at(peer, call, params)


TOKENS = "/cluster/config/tokens"
ENDPOINTS = (
    Endpoint("GET", TOKENS, "List the join tokens.", rows, AUDIT, returns=list[JoinTokenRow]),
    Endpoint("POST", TOKENS, "Create a join token.", create, ROOT, NewToken, NewJoinToken, secret=True),
    Endpoint("DELETE", TOKENS, "Revoke a join token.", revoke, ROOT, NamedToken),
    Endpoint(
        "POST", "/cluster/config/join/token",
        "Join this node to an existing cluster, using join information that contains a token.", join, ROOT,
        InvitedParameters, str,
    ),
    # These are public: the token is the only credential.
    Endpoint(
        "POST", f"{TOKENS}/open", "Get the cluster's join information, authenticated by a join token.", opened, PUBLIC,
        ShownToken, Opened,
    ),
    Endpoint(
        "POST", f"{TOKENS}/nodes/{{node}}", "Add a node to the cluster, authenticated by a join token.", add, PUBLIC,
        AddWithToken, AddedNode, secret=True,
    ),
    Endpoint(
        "POST", f"{TOKENS}/nodes/{{node}}/retire",
        "Retire a dead node, authenticated by the join token of its reinstallation.", retire, PUBLIC, RetireWithToken,
    ),
)  # fmt: skip
