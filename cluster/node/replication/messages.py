"""Requests from a guest's node to the node that has its replica. `counting` is the current generation."""

from __future__ import annotations

from typing import Literal

import msgspec

from cluster.node.migration.messages import Pickup

# Where an incremental stream goes: onto the replica, into a new clone of it, or onto the dataset beside it.
Destination = Literal["replica", "clone", "incoming"]


class OfCopy(msgspec.Struct, frozen=True):
    guest_id: int
    source: str
    counting: str


class PrepareCopy(OfCopy, frozen=True, tag="prepare-copy"):
    """Returns, by volume, the generation that the target can build on; empty for none."""

    generation: str
    sizes: dict[str, int]


class CopyDigests(OfCopy, frozen=True, tag="copy-digests"):
    """Returns the digests of `count` chunks, in base64."""

    volume: str
    base: str
    first: int
    count: int


class ReceiveCopy(OfCopy, frozen=True, tag="receive-copy"):
    """Returns when the stream of `ticket` is on the target's disks. Frames number the disks in the order of `sizes`."""

    generation: str
    sizes: dict[str, int]
    bases: dict[str, str]
    ticket: str
    pickup: Pickup | None = None


class PrepareDatasets(OfCopy, frozen=True, tag="prepare-datasets"):
    """Returns the names of the volumes whose current generation the target has on this ZFS storage.

    Without a current generation, the guest's former volumes may have `origin`. `guids` identify the source's snapshots.
    Release 0.3.0 neither sends nor reads these two.

    With `storages`, it returns an `Inventory` of those instead. Release 0.4.0 neither sends nor reads that field."""

    storage: str
    origin: str = ""
    guids: dict[str, str] | None = None
    storages: tuple[str, ...] = ()


class Inventory(msgspec.Struct, frozen=True):
    """What a target has of a guest. `current` is the answer of `PrepareDatasets` without `storages`.

    `snapshots` has the GUID of each `@SNAPSHOT`, by the volume's name. `room` has the free bytes of active storages."""

    current: list[str]
    snapshots: dict[str, dict[str, str]] = {}
    states: list[str] = []
    room: dict[str, int] = {}
    takes_snapshots: bool = True


class VerifyDataset(OfCopy, frozen=True, tag="verify-dataset"):
    """Reads a volume's replica up to this generation, or up to the guest's `snapshot`.

    Returns ZFS's error message, which is empty if the replica is intact."""

    volume: str
    generation: str
    snapshot: str = ""


class ReceiveDataset(OfCopy, frozen=True, tag="receive-dataset"):
    """Returns when the `zfs send` stream of `ticket` is on the target's disks, with lines for the job's log.

    The replica gets the ZFS `properties` at a failover. Release 0.3.0 ignores them, and returns None.

    The stream of a guest's `snapshot` has that snapshot's properties instead. An incremental stream follows the
    snapshot `base`, by default the current generation. These fields need a target that has returned an `Inventory`."""

    volume: str
    is_incremental: bool
    ticket: str
    pickup: Pickup | None = None
    properties: dict[str, str] = {}
    origin: str = ""
    snapshot: str = ""
    base: str = ""
    into: Destination = "replica"


class ReceiveState(OfCopy, frozen=True, tag="receive-state"):
    """Returns when a snapshot's state volume is on the target's disks. Needs a target that returns an `Inventory`."""

    volume: str
    size: int
    ticket: str
    pickup: Pickup | None = None


class SettleCopy(OfCopy, frozen=True, tag="settle-copy"):
    """Returns when the current generation is one file for each disk, with warnings. Release 0.4.0 returns None."""


class LendCopy(OfCopy, frozen=True, tag="lend-copy"):
    """Gives the replica the names of the guest's volumes, for the migration `task`. Returns lines for its log."""

    task: str


class ReceiveWrites(OfCopy, frozen=True, tag="receive-writes"):
    """Returns when the stream of `ticket` is flushed to the lent `volumes`, and they are closed."""

    task: str
    volumes: tuple[str, ...]
    ticket: str
    pickup: Pickup | None = None


class ActivateCopy(msgspec.Struct, frozen=True, tag="activate-copy"):
    """For a guest that was just moved to its replica. Returns lines for the task's log."""

    guest_id: int


_Sync = PrepareCopy | CopyDigests | ReceiveCopy | PrepareDatasets | ReceiveDataset | ReceiveState | SettleCopy
CopyCall = _Sync | VerifyDataset | LendCopy | ReceiveWrites | ActivateCopy
