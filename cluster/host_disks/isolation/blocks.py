"""A host's block devices, and how they are stacked. Pure."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import Literal

# The host sets up "md", "bcache" and "mapped" (by LVM or kpartx) devices on its own. "other" includes encryption.
Kind = Literal["md", "bcache", "mapped", "multipath", "other"]


@dataclass(frozen=True, slots=True)
class Block:
    """Links are relative to /dev. `volume` is its name in a pool or directory, and `group` its volume group.

    `signature`, the UUIDs and `label` describe the content of a visible device."""

    name: str
    links: frozenset[str] = frozenset()
    kind: Kind = "other"
    volume: str = ""
    group: str = ""
    disk: str = ""  # of a partition
    partitions: Sequence[str] = ()
    holders: Sequence[str] = ()
    members: Sequence[str] = ()  # the devices that it holds
    is_hidden: bool = False
    mount_points: Sequence[str] = ()
    is_swap: bool = False
    signature: str = ""
    uuid: str = ""
    member_uuid: str = ""  # within an array, a ZFS pool or a Btrfs file system, whose members share `uuid`
    label: str = ""
    sequence: str = ""  # the kernel's `diskseq`, which it does not reuse until the next boot


def above(blocks: Mapping[str, Block], names: Iterable[str]) -> list[Block]:
    """These devices, their partitions and everything that is stacked on them, topmost first."""
    found: dict[str, Block] = {}

    def visit(name: str) -> None:
        if name in blocks and name not in found:
            for each in (*blocks[name].holders, *blocks[name].partitions):
                visit(each)
            found[name] = blocks[name]

    for name in sorted(names):
        visit(name)
    return list(found.values())


def same_disk(blocks: Mapping[str, Block], block: Block) -> list[Block]:
    """A multipath device and each of its paths show the same content."""
    near = (block, *(blocks[each] for each in block.holders if each in blocks))
    names = {name for each in near if each.kind == "multipath" for name in (each.name, *each.members)}
    return [blocks[each] for each in sorted({block.name, *names}) if each in blocks]
