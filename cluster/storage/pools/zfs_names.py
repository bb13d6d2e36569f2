"""The names of the ZFS datasets, snapshots and bookmarks that replication uses. Pure."""

from __future__ import annotations

REPLICA, INCOMING = "replica_", "incoming_"  # before a volume's name; a full copy is received beside the old replica
SNAPSHOTS = "__replica_"


def snapshot_of(generation: str) -> str:
    return f"{SNAPSHOTS}{generation}__"


def bookmark_of(job: str, generation: str) -> str:
    return f"replica_{job}_{generation}"
