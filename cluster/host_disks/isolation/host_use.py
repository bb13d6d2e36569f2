"""Finds out whether the host depends on a device that a guest has, now or at the next boot. Pure."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence, Set
from dataclasses import dataclass, field

from cluster.host_disks.isolation import rules
from cluster.host_disks.isolation.blocks import Block, above
from cluster.host_disks.isolation.references import Reference
from cluster.message import Message

PHYSICAL_VOLUME = "LVM2_member"
_CONTAINERS = (PHYSICAL_VOLUME, "raid_member", "crypto_LUKS", "bcache")  # a file system may be hidden inside


@dataclass(frozen=True, slots=True)
class Group:
    """The volume group of a physical volume."""

    uuid: str
    name: str
    has_osd: bool = False


@dataclass(frozen=True, slots=True)
class Pools:
    """Those of this node's storages. A thin pool is (volume group, name)."""

    thin: frozenset[tuple[str, str]] = frozenset()
    zfs: frozenset[str] = frozenset()


@dataclass(frozen=True, slots=True)
class Facts:
    """Devices are kernel names."""

    blocks: Mapping[str, Block]
    boot: str = ""
    exclusive: Set[str] = frozenset()  # open exclusively
    boot_mounts: Set[str] = frozenset()  # the mount points that the host is configured to mount
    references: Sequence[Reference] = ()
    groups: Mapping[str, Group] = field(default_factory=dict)
    groups_error: str = ""
    pools: Pools = Pools()
    imported_pools: Set[str] = frozenset()
    has_osds: bool = False
    of_containers: Set[str] = frozenset()
    of_vms: Set[str] = frozenset()  # named by a VM's config, which suffices to keep a device but not to hide one


class HostUse:
    def __init__(self, facts: Facts, of_guests: Set[str]) -> None:
        """All other devices than `of_guests`, and what is stacked on those, are the host's."""
        self._facts, self._bases, blocks = facts, of_guests, facts.blocks
        self._of_guests = {each.name for each in above(blocks, of_guests)}
        self._of_host = [each for each in blocks.values() if each.name not in self._of_guests and not each.is_hidden]
        self._pool_data = {(group, f"{pool}_tdata") for group, pool in facts.pools.thin}
        # A guest's disk may have a copy of a label or UUID. The device that the host uses is the original.
        active = [each for each in self._of_host if each.mount_points or each.is_swap or each.holders]
        served = {name for each in active for name in _names(each)}
        self._references = {each.device: each for each in facts.references if each.device not in served}
        self._idle_groups = {group for group, _ in facts.pools.thin} - {
            facts.groups[each.name].name for each in active if each.name in facts.groups
        }

    def of(self, base: Block) -> str:
        """Empty if the host does not depend on it."""
        stack = above(self._facts.blocks, [base.name])
        reasons = [reason for each in stack for reason in self._uses(each, base)]
        # The content of a guest's volume or of a hidden disk proves nothing, because the guest has written it.
        if not (reasons or base.is_hidden or rules.is_guest_volume(base.volume)):
            reasons = [reason for each in stack for reason in self._memberships(each)]
        return next(iter(reasons), "")

    def _uses(self, block: Block, base: Block) -> Iterator[str]:
        facts, device = self._facts, f"/dev/{block.name}"
        # Quire itself mounts the volumes of containers, which opens them exclusively.
        is_volume = block is base and rules.is_guest_volume(base.volume)
        is_part = block is not base and block.kind != "multipath"
        is_layer = is_part and not block.disk
        for place in block.mount_points:
            if not is_volume or place in facts.boot_mounts:
                yield Message("{device} is mounted at {place}.", device=device, place=place)
        if (
            block.is_swap
            or block.name in facts.of_containers
            or (block.name in facts.exclusive and not is_volume)
            or (is_part and block.name in facts.of_vms and (is_layer or block.name not in self._bases))
            or (is_layer and (block.kind == "other" or (block.group, block.volume) in self._pool_data))
        ):
            yield Message("{device} is in use.", device=device)
        for member in block.members if is_layer else ():
            if member not in self._of_guests:
                yield Message("{device} also uses {other}.", device=device, other=f"/dev/{member}")
        for name in sorted(self._references.keys() & _names(block)):
            yield Message("{device} is listed in {file}.", device=device, file=self._references[name].file)

    def _memberships(self, block: Block) -> Iterator[str]:
        facts, device, group = self._facts, f"/dev/{block.name}", self._facts.groups.get(block.name)
        # A disk may show its last partition's signature.
        others = [each for each in self._of_host if block.uuid and each.uuid == block.uuid and each.name != block.disk]
        if any(_is_copy(block, each) for each in others):
            return
        if block.signature == PHYSICAL_VOLUME and facts.groups_error:
            yield facts.groups_error
        if facts.has_osds and (block.signature == "ceph_bluestore" or (group and group.has_osd)):
            yield Message("{device} belongs to a Ceph OSD.", device=device)
        if block.signature == "zfs_member" and block.label in facts.pools.zfs - facts.imported_pools:
            yield Message("{device} belongs to the ZFS pool {pool}.", device=device, pool=block.label)
        relatives = (facts.groups[each.name].uuid for each in self._of_host if each.name in facts.groups)
        if group and (group.name in self._idle_groups or group.uuid in relatives):
            yield Message("{device} belongs to the volume group {group}.", device=device, group=group.name)
        for other in others:
            yield Message("{device} has the same UUID as {other}.", device=device, other=f"/dev/{other.name}")
        if block.signature.endswith(_CONTAINERS) and (place := self._missing_mount()):
            yield Message("{device} may hold {place}, which /etc/fstab lists.", device=device, place=place)

    def _missing_mount(self) -> str:
        """One that the next boot requires, and whose device is absent or inactive."""
        blocks = self._facts.blocks.values()
        present = {name for each in blocks for name in (*_names(each), *each.mount_points)}
        required = (each for each in self._facts.references if each.required_at not in ("", "/"))
        return next((each.required_at for each in required if present.isdisjoint((each.device, each.required_at))), "")


def _is_copy(block: Block, other: Block) -> bool:
    """For devices with the same UUID. Firmware RAID and old metadata do not tell their members apart."""
    return block.member_uuid == other.member_uuid and bool(block.member_uuid or "raid_member" not in block.signature)


def _names(block: Block) -> set[str]:
    return {each.lower() for each in (block.name, *block.links)}
