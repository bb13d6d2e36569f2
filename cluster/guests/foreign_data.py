"""What an administrator or another program has added to a pool volume, and what a copy of the volume lacks. Pure."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass

from cluster.guests.routes import Hindrance
from cluster.message import Message, listed

NAMED_MAX = 10


def deletion_notice(volume: str, parts: Sequence[str], limit: int | None = NAMED_MAX) -> str:
    """`parts` are snapshots, as `@NAME`, and child datasets."""
    return f"{volume} is deleted, including {listed(parts, limit)}"


class Loss(Hindrance):
    """A warning that data will be deleted."""


@dataclass(frozen=True, slots=True)
class ForeignData:
    """The names of the snapshots that the guest's config does not list, of ZFS properties, and of child datasets."""

    snapshots: tuple[str, ...] = ()
    properties: tuple[str, ...] = ()
    children: tuple[str, ...] = ()

    def blockers(self, volume: str) -> Iterator[Hindrance]:
        if self.children:
            yield Hindrance(
                Message(
                    "{volume} has child datasets, which cannot be copied: {names}.",
                    volume=volume,
                    names=listed(self.children, NAMED_MAX),
                ),
                Message("Move them out of the volume with 'zfs rename'."),
            )

    def losses(self, volume: str, *, by_zfs_send: bool, sets_properties: bool) -> Iterator[Loss]:
        """Of a migration. `sets_properties` describes its target."""
        way_out = Message("Only an offline migration from ZFS to ZFS preserves them.")
        if self.snapshots and not by_zfs_send:
            yield Loss(self.snapshot_loss(volume), way_out)
        if self.properties and not (by_zfs_send and sets_properties):
            yield Loss(self.property_loss(volume), Message("Update the target node first.") if by_zfs_send else way_out)

    def left_behind(self, volume: str) -> Iterator[Loss]:
        """Of a migration over a replica, after which the source's volume is the replica."""
        if self.snapshots:
            cause = Message(
                "Snapshots of {volume} that are not in the guest's config stay on the old node: {names}.",
                volume=volume,
                names=listed(self.snapshots, NAMED_MAX),
            )
            yield Loss(cause, Message("Only an offline migration from ZFS to ZFS preserves them."))

    def snapshot_loss(self, volume: str) -> str:
        return Message(
            "Snapshots that are not in the guest's config are deleted with {volume}: {names}.",
            volume=volume,
            names=listed(self.snapshots, NAMED_MAX),
        )

    def property_loss(self, volume: str) -> str:
        return Message(
            "The ZFS properties of {volume} are not copied: {names}.",
            volume=volume,
            names=listed(self.properties, NAMED_MAX),
        )
