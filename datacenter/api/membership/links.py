"""/cluster/config/links: link measurements and link changes."""

from __future__ import annotations

from typing import Literal

import msgspec

from cluster.control.link_requests import (
    ChangeLinks,
    ConfirmLinks,
    LatencyHistory,
    LinkChangePreview,
    LinkHistory,
    LinkRow,
    Links,
    LinkTrial,
    PlanLinks,
    RepairLinks,
    RevertLinks,
)
from cluster.model import LinkTrialState
from datacenter import gateway
from datacenter.api.call import Call
from datacenter.api.endpoint import Endpoint, NoParameters, Parameters
from datacenter.api.monitoring.nodes import NodeParameters
from datacenter.api.permission import AUDIT, NODE_AUDIT, ROOT
from datacenter.api.types import Count, LinkWish, NodeName

CHANGE_TIMEOUT_S = 30.0


class HistoryParameters(Parameters, kw_only=True):
    """Of the link with this number between two nodes."""

    node: NodeName
    peer: NodeName
    link: Count
    timeframe: Literal["hour", "day"] = "hour"


async def history(_call: Call, params: HistoryParameters) -> LatencyHistory:
    return await gateway.call(LinkHistory(params.node, params.peer, params.link, params.timeframe))


async def links(_call: Call, _params: NoParameters) -> list[LinkRow]:
    return await gateway.call(Links())


async def node_links(_call: Call, params: NodeParameters) -> list[LinkRow]:
    return [row for row in await gateway.call(Links()) if row["node"] == params.node]


class LinkParameters(Parameters, kw_only=True):
    """A link is written as `NODE=ADDRESS,NODE=ADDRESS`."""

    link0: LinkWish | None = None
    link1: LinkWish | None = None
    link2: LinkWish | None = None
    link3: LinkWish | None = None
    link4: LinkWish | None = None
    link5: LinkWish | None = None
    link6: LinkWish | None = None
    link7: LinkWish | None = None

    def wishes(self) -> dict[int, str]:
        texts = {number: getattr(self, f"link{number}") for number in range(8)}
        return {number: text for number, text in texts.items() if text is not None}


class ChangeParameters(LinkParameters, kw_only=True):
    """A link is written as `NODE=ADDRESS,NODE=ADDRESS,priority=N`, or as `remove`."""

    confirm_s: Count = msgspec.field(default=60, name="confirm-s")
    at_once: bool = msgspec.field(default=False, name="at-once")


async def repair(call: Call, params: LinkParameters) -> None:
    await gateway.call(RepairLinks(links=params.wishes(), user=call.user), timeout_s=CHANGE_TIMEOUT_S)


async def plan(_call: Call, params: ChangeParameters) -> LinkChangePreview:
    return await gateway.call(PlanLinks(links=params.wishes()))


async def change(call: Call, params: ChangeParameters) -> str:
    wishes = params.wishes()
    request = ChangeLinks(links=wishes, confirm_s=params.confirm_s, at_once=params.at_once, user=call.user)
    return (await gateway.call(request))["upid"]


async def trial(_call: Call, _params: NoParameters) -> LinkTrialState | None:
    return await gateway.call(LinkTrial())


async def confirm(call: Call, _params: NoParameters) -> None:
    await gateway.call(ConfirmLinks(user=call.user), timeout_s=CHANGE_TIMEOUT_S)


async def revert(call: Call, _params: NoParameters) -> None:
    await gateway.call(RevertLinks(user=call.user), timeout_s=CHANGE_TIMEOUT_S)


ENDPOINTS = (
    Endpoint(
        "GET", "/cluster/config/links/history", "Get the latency history of a link between two nodes.", history, AUDIT,
        HistoryParameters, LatencyHistory,
    ),
    Endpoint(
        "PUT", "/cluster/config/links", "Update the links of the running cluster, pending confirmation.", change, ROOT,
        ChangeParameters, str,
    ),
    Endpoint(
        "POST", "/cluster/config/links/repair", "Change link addresses on this node while it has no quorum.", repair,
        ROOT, LinkParameters,
    ),
    Endpoint(
        "GET", "/cluster/config/links/plan", "Preview the steps and warnings for a link change.", plan, AUDIT,
        ChangeParameters, LinkChangePreview,
    ),
    Endpoint(
        "GET", "/cluster/config/links/trial", "Get the link change that is pending confirmation.", trial, AUDIT,
        returns=LinkTrialState | None,
    ),
    Endpoint("POST", "/cluster/config/links/trial", "Confirm the pending link change.", confirm, ROOT),
    Endpoint("DELETE", "/cluster/config/links/trial", "Revert the pending link change.", revert, ROOT),
    Endpoint(
        "GET", "/cluster/config/links", "List the links from every node to its peers, with measurements.", links, AUDIT,
        returns=list[LinkRow],
    ),
    Endpoint(
        "GET", "/nodes/{node}/links", "List the links from a node to its peers, with current measurements.", node_links,
        NODE_AUDIT, NodeParameters, list[LinkRow], on_node=True,
    ),
)  # fmt: skip
