"""Loads the host network of every node that the user may audit."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Hashable, Iterable
from dataclasses import dataclass, field
from typing import Any, TypeVar

from cluster.deadline import time_limit
from cluster.errors import QuireError
from cluster.message import Message
from cluster.model import NodeState
from datacenter.api import internal_call
from datacenter.pages import load_snapshot
from datacenter.sheets.fields import Values
from datacenter.sheets.privileges import Privileges

PATH = "/nodes/{node}/network"
RESPONSE_S = 6.0  # a node may be cut off by the change that it is applying
T = TypeVar("T")


@dataclass(frozen=True, slots=True)
class Host:
    """`status` and `usage` are the API's responses. They are empty if the node has an `error`."""

    node: str
    may_modify: bool = False
    status: Values = field(default_factory=dict)
    usage: Values = field(default_factory=dict)
    error: str = ""

    @property
    def interfaces(self) -> dict[str, Values]:
        return {row["iface"]: row for row in self.status.get("interfaces", ())}

    @property
    def is_applying(self) -> bool:
        return "upid" in self.status

    @property
    def pending_digest(self) -> str:
        """Empty without pending changes."""
        return str(self.status["digest"]) if self.status.get("changes") and not self.is_applying else ""


async def load(request: Any, *, with_usage: bool = False) -> list[Host]:
    """By name."""
    privs, limit = await Privileges.of(request), asyncio.Semaphore(internal_call.NODES_AT_ONCE)

    async def get(node: str, suffix: str) -> Any:
        async with limit, time_limit(RESPONSE_S):
            return await internal_call.ask(request, "GET", PATH + suffix, {"node": node})

    async def host(node: NodeState) -> Host:
        if node.online is False and not node.local:
            return Host(node.name, error=Message("The node is offline."))
        try:
            status = await get(node.name, "-status")
            usage = await get(node.name, "-usage") if with_usage else {}
        except QuireError as error:
            return Host(node.name, error=error.message)
        except TimeoutError:
            return Host(node.name, error=Message("The request timed out."))
        return Host(node.name, privs.holds("Sys.Modify", f"/nodes/{node.name}"), status, usage)

    nodes = sorted((await load_snapshot()).cluster.guest_nodes, key=lambda node: node.node_id)
    return list(
        await asyncio.gather(*(host(each) for each in nodes if privs.holds("Sys.Audit", f"/nodes/{each.name}")))
    )


def grouped(items: Iterable[T], key: Callable[[T], Hashable]) -> list[list[T]]:
    """In the order of their first items. Nodes are usually alike, so the page shows what they share only once."""
    groups: dict[Hashable, list[T]] = {}
    for item in items:
        groups.setdefault(key(item), []).append(item)
    return list(groups.values())


def ports_of(interface: Values) -> list[str]:
    """The interfaces directly below a bridge, bond or VLAN interface."""
    keys = ("bridge_ports", "slaves", "vlan-raw-device")
    return [name for key in keys for name in str(interface.get(key, "")).split()]
