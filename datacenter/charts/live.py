"""Pushes a node's newest sample to its open charts."""

from __future__ import annotations

from datacenter.api.call import Call
from datacenter.api.permission import NODE_AUDIT, permitted
from datacenter.live.topics import Update, topic


@topic("node-sample")
async def node_sample(update: Update) -> list[str]:
    node = update.snapshot.cluster.node(update.argument)
    if node is None or not await permitted(Call.of(update.request), NODE_AUDIT.at({"node": node.name})):
        return []
    return [update.render("charts/_sample.html", sampled=node)]
