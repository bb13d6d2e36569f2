"""The target's side of a snapshot's state volumes: its RAM, and its copies of the EFI disk and the TPM state.

They never change, so each is sent once, and kept for as long as the guest's config refers to it.
"""

from __future__ import annotations

import logging
from collections.abc import Collection
from functools import partial

from cluster.errors import QuireError
from cluster.guests.config_volumes import volumes_of
from cluster.guests.volume_ids import file_of, on_pool, storage_of
from cluster.node.migration.pool_copies import dataset_of
from cluster.node.migration.transfers import Transfers
from cluster.node.replication.local import LocalReplicas
from cluster.node.replication.messages import ReceiveState
from cluster.storage import streams
from cluster.storage.pools.zfs_names import STATE
from cluster.storage.replicas import process

log = logging.getLogger(__name__)


async def prune(local: LocalReplicas, guest_id: int, storage: str) -> list[str]:
    """Deletes the replicas of deleted snapshots' states on this storage, and returns the others."""
    copy = local.record(guest_id)
    named = [*volumes_of(local.files.find(guest_id).config), *(copy.disks if copy else ())]
    by_file = {file_of(each): each for each in named if storage_of(each) == storage}
    local.track(storage, guest_id)
    if local.storages.one(storage).can.is_pool:
        held, warnings = await local.disks.on_storage(storage, "prune_states", guest=guest_id, keep=[*by_file])
        for warning in warnings:
            log.warning("%s", warning)
    else:
        held = await process.ask("prune_states", images_folder=local.folder(storage), guest=guest_id, keep=[*by_file])
    return [by_file[each] for each in held]


async def receive(local: LocalReplicas, transfers: Transfers, request: ReceiveState) -> None:
    pull = partial(transfers.receive, request.source, request.ticket, request.pickup)
    if on_pool(request.volume):  # ZFS deletes a partial dataset itself
        await pull(partial(streams.receive_dataset, dataset_of(local.disks, request.volume, STATE), force=False))
        return
    (disk,) = local.images(request.guest_id, {request.volume: request.size})
    await pull(partial(streams.write, await process.ask("begin_state", disk=disk)))
    await process.ask("finish_state", disk=disk)


async def activate(local: LocalReplicas, guest_id: int, volumes: Collection[str]) -> set[str]:
    """Gives the replicas their volumes' names, and returns the volumes that exist afterwards. Idempotent.

    A directory that fails does not prevent a failover, which needs only the pool of the disks."""
    present: set[str] = set()
    for storage in {storage_of(each) for each in volumes}:
        by_file = {file_of(each): each for each in volumes if storage_of(each) == storage}
        placed = []
        if any(map(on_pool, by_file.values())):
            placed = await local.disks.on_storage(storage, "activate_states", volumes=[*by_file])
        else:
            try:
                disks = local.images(guest_id, dict.fromkeys(by_file.values(), 0))
                placed = await process.ask("place_states", disks=disks)
            except QuireError as error:
                log.warning("Cannot use the saved RAM of guest %d on %s: %s", guest_id, storage, error.message)
        present |= {by_file[each] for each in placed}
    return present
