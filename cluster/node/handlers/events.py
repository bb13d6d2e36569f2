"""Requests of the event recorder."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from cluster.control.conversation import Handler
from cluster.control.event_requests import ClusterEvents
from cluster.control.request import Request

if TYPE_CHECKING:
    from cluster.node.parts import Parts


def handlers(node: Parts) -> dict[type[Request], Handler]:
    async def events(request: ClusterEvents) -> Any:
        return await node.timeline.events(request)

    return {ClusterEvents: events}
