"""Handlers and permission checks for the event timeline."""

from __future__ import annotations

from dataclasses import dataclass

from cluster.control.event_requests import ClusterEvents, Timeline
from cluster.node.access import require
from cluster.node.dispatch import handles
from cluster.node.events.timeline import EventTimeline


@dataclass(frozen=True)
class EventHandlers:
    timeline: EventTimeline

    @handles(ClusterEvents, require.privilege("Sys.Audit", "/"))
    async def events(self, request: ClusterEvents) -> Timeline:
        return await self.timeline.events(request)
