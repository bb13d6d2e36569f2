"""Replicas of the files that hold a snapshot's RAM. They never change, so they have only one generation."""

from __future__ import annotations

import shutil
from collections.abc import Collection, Sequence

from cluster.storage import durable
from cluster.storage.replicas import receiving
from cluster.storage.replicas.disks import check_room
from cluster.storage.replicas.receiving import ReplicaDisk

GENERATION, PARTIAL = "state", "partial"


def prune(images_folder: str, guest: int, keep: Collection[str]) -> list[str]:
    """Deletes the guest's other replicas on this storage. Returns the files whose replica is a complete state."""
    any_disk = ReplicaDisk(images_folder, guest, "any")
    with receiving.locked([any_disk]):
        for folder in list(any_disk.folder.parent.iterdir()):
            if folder.name in keep:
                (folder / PARTIAL).unlink(missing_ok=True)
            else:
                shutil.rmtree(folder)
        return [each.parent.name for each in any_disk.folder.parent.glob(f"*/{GENERATION}")]


def begin(disk: ReplicaDisk) -> str:
    """Returns the path of an empty file to receive it."""
    with receiving.locked([disk]):
        disk.folder.mkdir(exist_ok=True)
        check_room(disk.folder, disk.size)
        (path := disk.folder / PARTIAL).unlink(missing_ok=True)  # a writer of the previous daemon may have it open
        path.touch(receiving.IMAGE_MODE)
    return str(path)


def finish(disk: ReplicaDisk) -> None:
    with receiving.locked([disk]):
        durable.replace(disk.folder / PARTIAL, disk.folder / GENERATION)
        durable.flush(*disk.folder.parents[:3])


def place(disks: Sequence[ReplicaDisk]) -> list[str]:
    """Links the replicas as the guest's volumes. Returns the files that exist as volumes afterwards."""
    receiving.link([each for each in disks if (each.folder / GENERATION).exists()], GENERATION)
    return [each.file for each in disks if each.place.exists()]


def retire(disks: Sequence[ReplicaDisk]) -> None:
    receiving.retire(disks, reuse=True, generation=GENERATION)
