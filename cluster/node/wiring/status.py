"""The handlers for the store, status, tasks, metrics and traffic between nodes."""

from __future__ import annotations

from cluster.node.metrics.handlers import MetricsHandlers
from cluster.node.peer_handlers import PeerHandlers
from cluster.node.status.handlers import StatusHandlers
from cluster.node.store.conflict_handlers import ConflictHandlers
from cluster.node.store.editor import Editor
from cluster.node.store.exchange_handlers import ExchangeHandlers
from cluster.node.store.handlers import StoreHandlers
from cluster.node.store.history_handlers import HistoryHandlers
from cluster.node.tasks.handlers import TaskHandlers
from cluster.node.wiring.services import Services


def handlers(node: Services) -> list[object]:
    options, store = node.options, node.local_store
    editor = Editor(store, node.check, node.host.activate_configuration)
    return [
        StoreHandlers(store, editor, node.health),
        HistoryHandlers(store, editor),
        ConflictHandlers(store, editor),
        ExchangeHandlers(options, store, node.host, node.workflows),
        StatusHandlers(
            options, store, node.publisher, node.refresh, node.task_board, node.cluster_log, node.status_keys
        ),
        TaskHandlers(options.name, node.tasks, node.task_board, node.shutdown, node.access.rights),
        MetricsHandlers(node.archive, node.forwarding, store, node.health.scrubbing, node.task_counts),
        PeerHandlers(node.forwarding, node.keys, store, node.timeline),
    ]
