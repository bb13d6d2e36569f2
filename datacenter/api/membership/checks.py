"""/cluster/config/check, verify, leftovers and preflight. A preflight check is started, then polled by its ID."""

from __future__ import annotations

from cluster.control.check_requests import (
    CheckCreate,
    CheckHost,
    CheckJoin,
    CheckNode,
    CheckProgress,
    CheckResult,
    CheckStarted,
    CheckState,
    LeftoversRemoved,
    MembersPreflight,
    RemoveLeftovers,
    SurveyResult,
    TokenPreflight,
    VerificationResult,
    VerifyCluster,
)
from cluster.control.membership_requests import DecodeInvitation
from cluster.errors import InvalidInput
from cluster.secret import Secret
from datacenter import gateway
from datacenter.api.call import Call
from datacenter.api.endpoint import Endpoint, NoParameters, Parameters
from datacenter.api.membership.membership import LinkParameters
from datacenter.api.monitoring.nodes import NodeParameters
from datacenter.api.permission import AUDIT, NODE_AUDIT, PUBLIC, ROOT
from datacenter.api.types import Address, Count, Filter, Fingerprint, Host, NodeId, NodeName, Password, Time, Token

TIMEOUT_S = 25.0  # members have 12 s to respond
INVITATION_FORM = "Give the join information, or the peer's hostname with its fingerprint."


class CheckParameters(LinkParameters, kw_only=True):
    """Without a peer the check is for creating a cluster."""

    invitation: str | None = None
    hostname: Host | None = None
    fingerprint: Fingerprint | None = None
    password: Password | None = None
    nodeid: NodeId | None = None


class FollowParameters(Parameters, kw_only=True):
    id: Filter
    after: Count | None = None


class MemberParameters(LinkParameters, kw_only=True):
    node: NodeName
    address: Address
    port: Count
    nonce: Filter


class TokenMemberParameters(MemberParameters, kw_only=True):
    token: Token
    cluster: Token | None = None
    time: Time


async def check(_call: Call, _params: NoParameters) -> list[CheckResult]:
    return await gateway.call(CheckNode(), timeout_s=TIMEOUT_S)


async def check_host(_call: Call, params: NodeParameters) -> list[CheckResult]:
    return await gateway.call(CheckHost(params.node), timeout_s=TIMEOUT_S)


async def begin(call: Call, params: CheckParameters) -> CheckStarted:
    if not params.invitation and not params.hostname:
        return await gateway.call(CheckCreate(links=params.links(), user=call.user))
    hostname, fingerprint, token, uuid = params.hostname, params.fingerprint, "", ""
    if params.invitation:
        invitation = await gateway.call(DecodeInvitation(text=params.invitation))
        hostname, fingerprint = invitation["address"], invitation["fingerprint"]
        token, uuid = invitation["token"], invitation["cluster_uuid"]
    if not hostname or not fingerprint:
        raise InvalidInput(INVITATION_FORM, fields={"fingerprint": INVITATION_FORM})
    request = CheckJoin(
        hostname=hostname,
        fingerprint=fingerprint.upper(),
        password=Secret(params.password or ""),
        links=params.links(),
        nodeid=params.nodeid,
        token=Secret(token),
        cluster_uuid=uuid,
        user=call.user,
    )
    return await gateway.call(request)


async def follow(call: Call, params: FollowParameters) -> CheckProgress:
    after = -1 if params.after is None else params.after
    request = CheckState(id=params.id, after=after, wait_s=0 if params.after is None else 10, user=call.user)
    return await gateway.call(request, timeout_s=TIMEOUT_S)


async def verify(_call: Call, _params: NoParameters) -> VerificationResult:
    return await gateway.call(VerifyCluster(), timeout_s=TIMEOUT_S)


async def remove_leftovers(call: Call, _params: NoParameters) -> LeftoversRemoved:
    return await gateway.call(RemoveLeftovers(user=call.user))


async def as_member(call: Call, params: MemberParameters) -> SurveyResult:
    request = MembersPreflight(
        node=params.node,
        address=params.address,
        port=params.port,
        nonce=params.nonce,
        links=params.links(),
        user=call.user,
    )
    return await gateway.call(request, timeout_s=TIMEOUT_S)


async def by_token(_call: Call, params: TokenMemberParameters) -> SurveyResult:
    request = TokenPreflight(
        token=Secret(params.token),
        cluster=params.cluster or "",
        time=params.time,
        node=params.node,
        address=params.address,
        port=params.port,
        nonce=params.nonce,
        links=params.links(),
    )
    return await gateway.call(request, timeout_s=TIMEOUT_S)


CONFIG = "/cluster/config"
ENDPOINTS = (
    Endpoint(
        "GET",
        f"{CONFIG}/check",
        "Check whether this node is healthy or ready to become a cluster member.",
        check,
        AUDIT,
        returns=list[CheckResult],
    ),
    # Not forwarded: the daemon queries all nodes, to compare them.
    Endpoint(
        "GET",
        "/nodes/{node}/checks",
        "Run the host checks of a node.",
        check_host,
        NODE_AUDIT,
        NodeParameters,
        list[CheckResult],
    ),
    Endpoint(
        "POST",
        f"{CONFIG}/check",
        "Start a preflight check for creating or joining a cluster.",
        begin,
        ROOT,
        CheckParameters,
        CheckStarted,
    ),
    Endpoint(
        "GET",
        f"{CONFIG}/check/{{id}}",
        "Get the results of a preflight check. With `after`, wait for new results.",
        follow,
        AUDIT,
        FollowParameters,
        CheckProgress,
    ),
    Endpoint(
        "GET", f"{CONFIG}/verify", "Verify that all nodes are consistent.", verify, AUDIT, returns=VerificationResult
    ),
    Endpoint(
        "DELETE",
        f"{CONFIG}/leftovers",
        "Move the files left on this node by a previous cluster into a backup.",
        remove_leftovers,
        ROOT,
        returns=LeftoversRemoved,
    ),
    Endpoint(
        "POST",
        f"{CONFIG}/preflight",
        "Run preflight checks on a joining node. Called by the joining node.",
        as_member,
        ROOT,
        MemberParameters,
        SurveyResult,
    ),
    # Public: the token is the only credential.
    Endpoint(
        "POST",
        f"{CONFIG}/tokens/preflight",
        "Run preflight checks on a joining node, authenticated by a join token.",
        by_token,
        PUBLIC,
        TokenMemberParameters,
        SurveyResult,
    ),
)
