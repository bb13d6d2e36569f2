"""The names of the ZFS datasets, snapshots and bookmarks that replication uses. Pure."""

from __future__ import annotations

from typing import Literal

REPLICA, INCOMING = "replica_", "incoming_"  # before a volume's name; a full copy is received beside the old replica
STATE = "replica_state_"  # likewise, for the state volume of a guest's snapshot
SNAPSHOTS = "__replica_"
SENDING, RECEIVING = "__sending__", "__receiving__"  # temporary snapshots
BOOKMARKS = "replica_"
ORIGIN = "origin"  # in place of a job, for the bookmark of the generation at which a replica became the volume
FORMER = "quire:former"  # marks the snapshots of a demoted volume, which the next complete sync deletes
SNAPTIME = "quire:snaptime"  # marks a guest's snapshot

Demotion = Literal["failover", "migration", "lending"]  # the event after which a volume becomes a replica


def snapshot_of(generation: str) -> str:
    return f"{SNAPSHOTS}{generation}__"


def bookmark_of(job: str, generation: str) -> str:
    return f"{BOOKMARKS}{job}_{generation}"


def volume_of(dataset: str) -> str:
    """The volume's name, without the prefix of a replica."""
    return dataset.removeprefix(STATE).removeprefix(REPLICA).removeprefix(INCOMING)
