"""Constructs the handlers of metric servers."""

from __future__ import annotations

import cluster.node.metric_servers.sender  # noqa: F401 (an upgrade preloads it through this module)
from cluster.node.metric_servers.handlers import MetricServerHandlers
from cluster.node.store.api_store import ApiStore
from cluster.node.wiring.services import Services


def build_handlers(node: Services) -> list[object]:
    return [MetricServerHandlers(ApiStore(node.local_store), node.publisher.current)]
