"""The template context of the Summary, for the page and for its live updates."""

from __future__ import annotations

import time
from dataclasses import dataclass
from typing import Any

from cluster.control.what_if_requests import Simulation, WhatIf
from cluster.health.summary import health
from cluster.model import ClusterState
from datacenter import gateway
from datacenter.machines import inventory
from datacenter.nodes import readings
from datacenter.summary import attention, figures, guest_map
from datacenter.summary.facts import Facts
from datacenter.what_if import failover

ATTENTION_SHOWN, ATTENTION_MAX = 4, 100


@dataclass(frozen=True, slots=True)
class Preview:
    """The failure simulator's result for one node. `fates` are HA's decisions."""

    node: str
    quorum: Simulation
    fates: list[dict[str, Any]]


async def load_preview(request: Any, cluster: ClusterState, name: str) -> Preview | None:
    """None unless `name` is a node of the cluster. Nodes that are offline now stay offline in the preview."""
    if not cluster.in_cluster or cluster.node(name) is None:
        return None
    off = [node.name for node in cluster.nodes if node.name == name or node.online is False]
    quorum = await gateway.call(WhatIf(off=",".join(off), user=request.quire_user.username))
    return Preview(name, quorum, await failover.fates(request, cluster, quorum))


def build(cluster: ClusterState, facts: Facts, failed: str = "", preview: Preview | None = None) -> dict[str, Any]:
    """`failed` is the node that a preview was requested for. It is part of the map's IDs, so that a late update of
    one view cannot overwrite another."""
    guests = inventory.with_usage(facts.guests, cluster)
    named = attention.with_guest_names(cluster, guests)
    items = attention.items(named, guests, facts.storages, facts.old_snapshots, time.time())
    shown = ATTENTION_SHOWN + (len(items) == ATTENTION_SHOWN + 1)  # "1 more" would take as much room as the item
    failure = guest_map.failure(preview.node, guests, preview.fates) if preview else None
    rows = guest_map.rows(cluster.guest_nodes, guests, failure)
    return {
        "facts": facts,
        "health": health(named, time.time()),
        "totals": readings.totals(cluster.nodes),
        "versions": sorted({node.version for node in cluster.nodes if node.version}),
        "counts": figures.guest_counts(guests),
        "storage": figures.capacity(figures.storage_usage(cluster.nodes, facts.storages)),
        "attention_count": len(items),
        "attention": items[:shown],
        "attention_more": items[shown:ATTENTION_MAX],
        "busiest": figures.busiest(guests),
        "failed": failed,
        "map_id": f"guest-map-without-{failed}" if failed else "guest-map",
        "map_rows": rows,
        "map_nodes": [(row, cluster.node(row.node)) for row in rows],
        "map_loads": guest_map.loads(guests, rows),
        "may_drag": len(rows) > 1 and not preview and facts.privs.holds_within("VM.Migrate"),
        "preview": preview,
        "failure": failure,
        "sampled": cluster,
    }
