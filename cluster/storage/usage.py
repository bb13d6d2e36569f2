"""How large a storage is, and how full."""

from __future__ import annotations

from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class Usage:
    """In bytes. `available` is less than what is left where the storage keeps a reserve.

    `metadata` is the used fraction of a thin pool's metadata. `health` is what ZFS or Ceph reports, unless all is well.
    """

    total: int
    used: int
    available: int
    metadata: float | None = None
    health: str = ""
