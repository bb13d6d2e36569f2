"""The parts of the Cluster page that depend on the user, and the latency map. `live/render.py` broadcasts the rest."""

from __future__ import annotations

from cluster.model import ClusterState
from datacenter.api.permission import AUDIT
from datacenter.live.topics import Update, topic
from datacenter.membership import heat_map, link_cells
from datacenter.membership.views import page_context


@topic("cluster", permission=AUDIT, interval_s=1.0)
async def cluster(update: Update) -> list[str]:
    fragments = update.state
    if not update.metrics_only:
        context = await page_context(update.request)
        fragments["head"] = update.render("membership/_head.html", **context)
        fragments["history"] = update.render("membership/_history.html", **context)
    if update.before is None or _map_differs(update.before.cluster, update.snapshot.cluster):
        fragments["map"] = update.render("membership/_heat.html")
    return list(fragments.values())


def _map_differs(before: ClusterState, now: ClusterState) -> bool:
    if (before.config_version, len(before.nodes)) != (now.config_version, len(now.nodes)):
        return True
    if link_cells.shows_each_peer(now):
        return False
    return any(heat_map.looks_different(before.node(node.name), node) for node in now.nodes)
