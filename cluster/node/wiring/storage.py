"""The handlers of one group of subjects."""

from __future__ import annotations

from cluster.node.parts import Parts
from cluster.node.replication.handlers import ReplicationHandlers


def handlers(node: Parts) -> list[object]:
    return [ReplicationHandlers(node.replication, node.local_store, node.guests.files, node.access.rights)]
