"""Decides which block devices are hidden, and what the host has assembled on them. Pure.

A device that the host depends on is never hidden, whatever its name is and whichever guest has it.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence, Set
from dataclasses import dataclass, field
from fnmatch import fnmatchcase
from typing import Literal

import msgspec

from cluster.host_disks.isolation import rules
from cluster.message import Message

# The host sets up "md", "bcache" and "mapped" (by LVM or kpartx) devices on its own. "other" includes encryption.
Kind = Literal["md", "bcache", "mapped", "multipath", "other"]
_STABLE = ("disk/by-id/", "zvol/", "rbd/", "disk/by-path/")  # in order of preference


@dataclass(frozen=True, slots=True)
class Block:
    """Links are relative to /dev. `volume` is its name in a pool or directory, and `group` its volume group."""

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
    controllers: frozenset[str] = frozenset()  # of a whole disk


@dataclass(frozen=True, slots=True)
class Wanted:
    """The guests' paths below /dev, and the thin pools of the storages as (volume group, name).

    `vm_paths` also has the names of the VMs' `controllers`."""

    vm_paths: frozenset[str] = frozenset()
    container_paths: frozenset[str] = frozenset()
    thin_pools: frozenset[tuple[str, str]] = frozenset()


@dataclass(frozen=True, slots=True)
class Facts:
    """`claimed` are open exclusively. `boot_mounts` are the mount points that the host is configured to mount."""

    blocks: Mapping[str, Block]
    claimed: Set[str] = frozenset()
    boot_mounts: Set[str] = frozenset()


class Record(msgspec.Struct, frozen=True):
    """What outlasts a reboot: the stable links of each VM's path, and the mount point of each volume of the host."""

    links: dict[str, tuple[str, ...]] = {}
    host_volumes: dict[str, str] = {}


@dataclass(frozen=True, slots=True)
class Plan:
    """`layers` are stacked on hidden devices, topmost first. `conflicts` has the reason for each visible device."""

    record: Record
    files: Mapping[str, str]
    hidden: frozenset[str]
    layers: Sequence[Block] = ()
    conflicts: Mapping[str, str] = field(default_factory=dict)


def is_stable(path: str) -> bool:
    """Whether the path leads to the same disk after a reboot, whatever the disks contain."""
    return not (re.fullmatch(r"/dev/([^/]+|block/.*|disk/by-diskseq/.*)", path) or _is_named_after_content(path))


def candidates(blocks: Mapping[str, Block], links: Mapping[str, Sequence[str]]) -> set[str]:
    """The guests' devices, whether the host uses them or not."""
    passed = {link for each in links.values() for link in each}
    return {each.name for each in blocks.values() if rules.is_guest_volume(each.volume) or each.links & passed}


def links_of(
    blocks: Mapping[str, Block], paths: Iterable[str], known: Record, opening: Collection[str]
) -> dict[str, tuple[str, ...]]:
    """The stable links of each path's disks, including absent ones.

    After a reboot, /dev/sdb or a PCI address may lead to the host's disks. Such a path keeps its known disks until its
    VM is `opening` it."""
    found = {}
    for path in sorted(paths):
        links = known.links.get(path, ())
        if not path.startswith("/"):
            links = _behind_controller(blocks, path, links, is_opening=path in opening)
        elif (block := _find(blocks, path)) and block.name.startswith("sr"):  # the host's CD/DVD drive is shared
            continue
        elif is_stable(path):
            links = (path.removeprefix("/dev/"), *(_other_paths(blocks, block) if block else links[1:]))
        elif block and (path in opening or not links) and (own := _stable_link(block)):
            links = (own, *_other_paths(blocks, block))
        if links:
            found[path] = links
    return found


def _behind_controller(
    blocks: Mapping[str, Block], controller: str, known: tuple[str, ...], *, is_opening: bool
) -> tuple[str, ...]:
    """The host does not see these disks while the VM runs."""
    disks = [each for each in blocks.values() if controller in each.controllers and not each.name.startswith("sr")]
    current = {link for each in disks for link in (_stable_link(each), *_other_paths(blocks, each))} - {""}
    if current and (is_opening or not known):
        return tuple(sorted(current))
    if current.isdisjoint(known):
        return known
    absent = set(known).difference(*(each.links for each in blocks.values()))
    return tuple(sorted(current | absent))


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


def decide(facts: Facts, wanted: Wanted, links: Mapping[str, tuple[str, ...]], known: Record) -> Plan:
    """`links` is the result of `links_of`."""
    blocks, usage = facts.blocks, _Usage(facts, wanted, links)
    conflicts: dict[str, str] = {}

    # A volume that is only unmounted for the moment must still be found at the next boot.
    missing = facts.boot_mounts - {place for each in blocks.values() for place in each.mount_points}
    host_volumes = {name: place for name, place in known.host_volumes.items() if place in missing}
    volumes = [each for each in blocks.values() if rules.is_guest_volume(each.volume)]
    for block in volumes:
        if use := usage.of(block):
            places = (place for each in above(blocks, [block.name]) for place in each.mount_points)
            host_volumes[block.volume] = next((each for each in places if each in facts.boot_mounts), "")
            conflicts[block.volume] = use
    hidden = {each.name for each in volumes if each.volume not in host_volumes}

    passed: set[str] = set()
    aliases = {}
    for path, own in links.items():
        devices = [each for each in blocks.values() if not each.links.isdisjoint(own)]
        if use := next(filter(None, map(usage.of, devices)), ""):
            conflicts[path] = use
            continue
        passed.update(own)
        hidden.update(each.name for each in devices)
        if _is_named_after_content(path):
            aliases[path.removeprefix("/dev/")] = own[0]

    hidden.update([partition for name in hidden for partition in blocks[name].partitions])
    stacked = {holder for each in above(blocks, hidden) for holder in each.holders}
    layers = [each for each in above(blocks, hidden) if each.name in stacked and each.kind != "multipath"]
    files = rules.files(host_volumes, passed, aliases)
    return Plan(Record(dict(links), host_volumes), files, frozenset(hidden), layers, conflicts)


class _Usage:
    """Finds out whether the host depends on a guest's device."""

    def __init__(self, facts: Facts, wanted: Wanted, links: Mapping[str, Sequence[str]]) -> None:
        self._facts, blocks = facts, facts.blocks
        self._of_guests = {each.name for each in above(blocks, candidates(blocks, links))}
        self._pool_data = {(group, f"{pool}_tdata") for group, pool in wanted.thin_pools}
        self._passed = {link for each in links.values() for link in each}
        self._of_containers = {
            block.name
            for path in wanted.container_paths
            if (block := _find(blocks, path))
            and (_is_named_after_content(path) or not rules.is_guest_volume(block.volume))
        }

    def of(self, base: Block) -> str:
        """Empty if it does not."""
        return next((use for each in above(self._facts.blocks, [base.name]) for use in self._uses(each, base)), "")

    def _uses(self, block: Block, base: Block) -> Iterator[str]:
        device = f"/dev/{block.name}"
        # Quire itself mounts the volumes of containers, which claims them.
        is_volume = block is base and rules.is_guest_volume(base.volume)
        is_layer = block is not base and not block.disk and block.kind != "multipath"
        for place in block.mount_points:
            if not is_volume or place in self._facts.boot_mounts:
                yield Message("{device} is mounted at {place}.", device=device, place=place)
        if (
            block.is_swap
            or block.name in self._of_containers
            or (block.name in self._facts.claimed and not is_volume)
            or (is_layer and (block.kind == "other" or not block.links.isdisjoint(self._passed)))
            or (is_layer and (block.group, block.volume) in self._pool_data)
        ):
            yield Message("{device} is in use.", device=device)
        for member in block.members if is_layer else ():
            if member not in self._of_guests:
                yield Message("{device} also uses {other}.", device=device, other=f"/dev/{member}")


def _find(blocks: Mapping[str, Block], path: str) -> Block | None:
    name = path.removeprefix("/dev/")
    return blocks.get(name) or next((each for each in blocks.values() if name in each.links), None)


def _other_paths(blocks: Mapping[str, Block], block: Block) -> list[str]:
    """A multipath device and each of its paths show the same content."""
    near = (block, *(blocks[each] for each in block.holders if each in blocks))
    names = (name for each in near if each.kind == "multipath" for name in (each.name, *each.members))
    return sorted({_stable_link(blocks[each]) for each in names if each in blocks} - {""})


def _stable_link(block: Block) -> str:
    links = sorted(each for each in block.links if not _is_named_after_content(each))
    return next((each for start in _STABLE for each in links if each.startswith(start)), "")


def _is_named_after_content(link: str) -> bool:
    return any(fnmatchcase(link, each) for each in rules.CONTENT_LINKS)
