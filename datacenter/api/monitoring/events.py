"""/cluster/events: what all nodes recorded, newest first, with causes. Quire's own; Proxmox VE has no such path."""

from __future__ import annotations

from typing import Any, Literal

from msgspec import UNSET, UnsetType

from cluster.control.event_requests import ClusterEvents, NodeView
from cluster.model import EventRow, NetworkPartition
from datacenter import gateway
from datacenter.api.call import Call
from datacenter.api.endpoint import Endpoint, Parameters, Row
from datacenter.api.permission import AUDIT
from datacenter.api.types import Count, Filter, Flag, NodeName, Time

Kind = Literal["membership", "quorum", "link", "store", "lock", "config", "task", "node", "alert"]


class EventParameters(Parameters, kw_only=True):
    kind: Kind | None = None
    node: NodeName | None = None
    since: Time | None = None
    until: Time | None = None
    limit: Count = 200
    severity: Literal["info", "warning", "error"] | None = None
    vmid: Count | None = None
    search: Filter | None = None
    activity: bool = False


class EventView(Row, kw_only=True):
    """One node's view: whether the node currently responds and, if not, since when its state has been unknown."""

    name: str
    online: Flag
    known: Flag
    since: float | UnsetType = UNSET
    reason: str


class EventPart(Row):
    nodes: list[str]
    quorate: bool | None


class EventParting(Row, kw_only=True):
    """A network partition: a period in which running nodes could not reach each other. `end` is omitted while the
    partition is ongoing."""

    start: float
    end: float | UnsetType = UNSET
    parts: list[EventPart]


class Events(Row):
    events: list[EventRow]
    nodes: list[EventView]
    partings: list[EventParting]


async def events(call: Call, params: EventParameters) -> dict[str, Any]:
    request = ClusterEvents(since_s=params.since, until_s=params.until, limit=params.limit, user=call.user)
    request.kinds = [params.kind] if params.kind else []
    request.nodes = [params.node] if params.node else []
    request.severity, request.search = params.severity or "", params.search or ""
    request.vmid, request.activity = params.vmid or 0, params.activity
    found = await gateway.call(request)
    return {
        "events": found["events"],
        "nodes": [_view(node) for node in found["nodes"]],
        "partings": [_parting(one) for one in found["partings"]],
    }


def _view(node: NodeView) -> dict[str, Any]:
    since = {"since": node["since_s"]} if node["since_s"] is not None else {}
    flags = {"online": int(node["online"]), "known": int(node["known"])}
    return {"name": node["name"], "reason": node["reason"], **flags, **since}


def _parting(one: NetworkPartition) -> dict[str, Any]:
    end = {"end": one["to_s"]} if one["to_s"] is not None else {}
    return {"start": one["from_s"], "parts": one["parts"], **end}


ENDPOINTS = (
    Endpoint(
        "GET", "/cluster/events",
        "List the events of all nodes, with their causes and each node's view of the cluster.", events, AUDIT,
        EventParameters, Events,
    ),
)  # fmt: skip
