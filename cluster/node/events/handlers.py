"""Handlers and permission checks for the event timeline."""

from __future__ import annotations

from dataclasses import dataclass

from cluster.control.event_requests import ClusterEvents, Timeline
from cluster.events import activity
from cluster.node.access import require
from cluster.node.access.rights import Rights
from cluster.node.dispatch import handles
from cluster.node.events.cluster_log import ENTRIES_MAX, ClusterLog
from cluster.node.events.timeline import EventTimeline


@dataclass(frozen=True)
class EventHandlers:
    timeline: EventTimeline
    cluster_log: ClusterLog
    rights: Rights

    @handles(ClusterEvents, require.privilege("Sys.Audit", "/"))
    async def events(self, request: ClusterEvents) -> Timeline:
        user, may = request.user, self.rights.may
        only_of = None if may(user, "/", "Sys.Syslog") else user
        logged = activity.from_cluster_log(self.cluster_log.rows(ENTRIES_MAX, only_of)) if request.activity else []
        return await self.timeline.events(request, lambda vmid: may(user, f"/vms/{vmid}", "VM.Audit"), logged)
