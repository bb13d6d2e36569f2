"""Recognizes a disk wherever it is plugged in. Pure.

A kernel name, a port or a PCI address may lead to a disk of the host after the next boot, and a guest controls the
labels and UUIDs. None of them is ever part of an identity that outlasts a reboot.
"""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence

import msgspec

from cluster.host_disks.isolation.blocks import Block, same_disk

# The serial number in a `usb-` link is that of the enclosure, and `scsi-0` often names the slot of a virtual disk.
_OWN_LINKS = (
    re.compile(r"disk/by-id/(wwn-|nvme-(eui|uuid|nvme)\.|dm-uuid-|md-uuid-).+|(zvol|rbd)/.+"),
    re.compile(r"disk/by-id/(ata-|scsi-[1-9]|nvme-(?!(eui|uuid|nvme)\.)|virtio-|mmc-|pmem-).+"),
)


class Identity(msgspec.Struct, frozen=True, omit_defaults=True):
    """The device has all `links`. One without a unique WWN or serial number has only the other fields."""

    links: tuple[str, ...] = ()
    boot: str = ""
    name: str = ""
    sequence: str = ""

    def matches(self, block: Block, boot: str) -> bool:
        if self.links:
            return block.links.issuperset(self.links)
        return (self.boot, self.name, self.sequence) == (boot, block.name, block.sequence)


def of_disk(blocks: Mapping[str, Block], name: str, boot: str) -> tuple[Identity, ...]:
    """One for each way in which the host sees the disk. Empty if nothing distinguishes it."""
    devices = same_disk(blocks, blocks[name])
    lasting = [Identity(_own_links(each)) for each in devices]
    if all(each.links for each in lasting) and find(blocks, lasting, boot) == devices:
        return tuple(dict.fromkeys(lasting))
    return tuple(Identity(boot=boot, name=each.name, sequence=each.sequence) for each in devices if each.sequence)


def find(blocks: Mapping[str, Block], identities: Sequence[Identity], boot: str) -> list[Block]:
    found = (each for each in blocks.values() if any(one.matches(each, boot) for one in identities))
    return sorted(found, key=lambda each: each.name)


def is_valid(blocks: Mapping[str, Block], identities: Sequence[Identity], boot: str) -> bool:
    """A lasting identity stays valid while its disk is absent, but not once a second disk turns out to have it."""
    found = find(blocks, identities, boot)
    if not all(each.links for each in identities):
        return bool(found)
    is_multipath = len(identities) > 1
    return is_multipath or len(found) < 2 or found == same_disk(blocks, found[0])


def is_global(path: str) -> bool:
    """Whether the path leads to the same disk on every node."""
    return path.startswith("/dev/disk/by-id/") and any(each.fullmatch(path[5:]) for each in _OWN_LINKS)


def _own_links(block: Block) -> tuple[str, ...]:
    """The WWN and the serial number, because some models have the same WWN on every disk."""
    links = sorted(block.links)
    if block.name.startswith("dm-"):  # a multipath device gets the links of its paths after Quire's rules have run
        links = [each for each in links if "/dm-uuid-" in each]
    return tuple(filter(None, (next(filter(pattern.fullmatch, links), "") for pattern in _OWN_LINKS)))
