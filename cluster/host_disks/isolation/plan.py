"""Decides which block devices are hidden, and what the host has assembled on them. Pure.

A guest's volume is recognized by its name. Any other device becomes a guest's only when a VM opens it, and stays so
until that VM's config drops the path or the host depends on the device. A config alone hides nothing, because its
paths may lead to other disks by now.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence, Set
from dataclasses import dataclass, field

import msgspec

from cluster.host_disks.isolation import identity, rules
from cluster.host_disks.isolation.blocks import Block, above
from cluster.host_disks.isolation.host_use import Facts, HostUse
from cluster.host_disks.isolation.identity import Identity

Attachment = tuple[int, str]  # a VM, and a path below /dev in its config


class PassedDisk(msgspec.Struct, frozen=True):
    guest_id: int
    path: str
    identities: tuple[Identity, ...]


class Record(msgspec.Struct, frozen=True):
    """The disks that VMs have, and the mount point of each volume of the host that has the name of a guest's."""

    disks: tuple[PassedDisk, ...] = ()
    host_volumes: dict[str, str] = {}


@dataclass(frozen=True, slots=True)
class Plan:
    """`layers` are stacked on hidden devices, topmost first. `conflicts` has the reason for each visible device."""

    record: Record
    hidden: frozenset[str]
    passed: frozenset[str]  # the hidden devices that are in the record
    layers: Sequence[Block] = ()
    conflicts: Mapping[str, str] = field(default_factory=dict)


def passed_disks(
    blocks: Mapping[str, Block], boot: str, known: Record, attached: Set[Attachment], opened: Mapping[Attachment, str]
) -> list[PassedDisk]:
    """Whether the host uses them or not. `opened` has the devices that VMs have open or are about to open."""
    found = {(each.guest_id, each.path): each.identities for each in known.disks}
    found = {key: own for key, own in found.items() if identity.is_valid(blocks, own, boot)}
    for key, name in opened.items():
        if name.startswith("sr"):  # the host's CD/DVD drive is shared
            found.pop(key, None)
        elif name in blocks:
            own = identity.of_disk(blocks, name, boot)
            # The link that is named after the content would vanish, and the VM could not start again.
            found[key] = () if rules.is_content_link(key[1]) and not all(each.links for each in own) else own
    return [PassedDisk(*key, own) for key, own in sorted(found.items()) if own and key in attached]


def candidates(blocks: Mapping[str, Block], boot: str, disks: Sequence[PassedDisk]) -> set[str]:
    """The guests' devices, whether the host uses them or not."""
    passed = identity.find(blocks, [one for each in disks for one in each.identities], boot)
    return {each.name for each in passed} | {each.name for each in _volumes(blocks)}


def decide(facts: Facts, disks: Sequence[PassedDisk], known: Record) -> Plan:
    """`disks` is the result of `passed_disks`."""
    blocks = facts.blocks
    devices = {each: identity.find(blocks, each.identities, facts.boot) for each in disks}
    uses = _uses(facts, candidates(blocks, facts.boot, disks))

    # A volume that is only unmounted for the moment must still be found at the next boot.
    missing = facts.boot_mounts - {place for each in blocks.values() for place in each.mount_points}
    host_volumes = {name: place for name, place in known.host_volumes.items() if place in missing}
    conflicts = {}
    for block in _volumes(blocks):
        if use := uses.get(block.name):
            places = (place for each in above(blocks, [block.name]) for place in each.mount_points)
            place = next((each for each in places if each in facts.boot_mounts), "")
            host_volumes[block.volume] = place or host_volumes.get(block.volume, "")
            conflicts[block.volume] = use

    for disk in disks:
        if use := next(filter(None, (uses.get(each.name) for each in devices[disk])), ""):
            conflicts[disk.path] = use
            del devices[disk]
    passed = frozenset(each.name for own in devices.values() for each in own)

    hidden = {each.name for each in _volumes(blocks) if each.volume not in host_volumes} | passed
    hidden.update([partition for name in hidden for partition in blocks[name].partitions])
    stacked = {holder for each in above(blocks, hidden) for holder in each.holders}
    layers = [each for each in above(blocks, hidden) if each.name in stacked and each.kind != "multipath"]
    return Plan(Record(tuple(devices), host_volumes), frozenset(hidden), passed, layers, conflicts)


def _uses(facts: Facts, of_guests: Set[str]) -> dict[str, str]:
    """A device that turns out to be the host's makes the other members of its group the host's too."""
    uses: dict[str, str] = {}
    while True:
        host = HostUse(facts, rest := of_guests - uses.keys())
        if not (found := {name: use for name in sorted(rest) if (use := host.of(facts.blocks[name]))}):
            return uses
        uses |= found


def _volumes(blocks: Mapping[str, Block]) -> list[Block]:
    return [each for each in blocks.values() if rules.is_guest_volume(each.volume)]
