"""Changes the record of planned downtime in the store."""

from __future__ import annotations

from collections.abc import Callable

from cluster import codec
from cluster.ceph import config, downtime
from cluster.conflicts import SHARED_TRIES
from cluster.node.guests.config.files import Store
from cluster.node.proposals import propose
from cluster.replica.operations import AnyOperation, Mkdir, Remove, Write
from cluster.replication.records import unchanged


async def change(store: Store, edit: Callable[[downtime.Record], object]) -> None:
    def operations() -> list[AnyOperation]:
        edit(record := downtime.read(store.tree))
        if record == downtime.read(store.tree):
            return []
        is_empty = record == downtime.Record()
        stored = Remove(downtime.PATH) if is_empty else Write(downtime.PATH, codec.to_json(record))
        return [unchanged(store.tree, downtime.PATH), Mkdir(config.FOLDER, parents=True), stored]

    await propose(store, operations, tries=SHARED_TRIES)
