"""The facts that a migration is planned from, and the resulting plan. Pure."""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping
from dataclasses import dataclass, field

from cluster.formats.transport import Transport
from cluster.guests.config import GuestConfig
from cluster.guests.foreign_data import ForeignData
from cluster.guests.keys import Kind
from cluster.guests.processors import Processor
from cluster.guests.required_cpu import RequiredCpu
from cluster.guests.routes import Addresses, Hindrance, Route
from cluster.guests.volume_ids import format_of, on_pool, storage_of
from cluster.message import joined
from cluster.model import Unmet

LOCAL = "local"  # the target storage for an adopted VM's files


@dataclass(frozen=True, slots=True)
class Space:
    """A storage on one node. `room` is the free space in bytes, or None if unknown.

    `pool` is its type if it holds no files, and its volumes are a multiple of `size_step` bytes."""

    shared: bool = False
    content: frozenset[str] = frozenset({"images", "rootdir"})
    room: int | None = None
    active: bool = True
    pool: str = ""
    size_step: int = 1


@dataclass(frozen=True, slots=True)
class Host:
    """A node. `problem` is why it accepts no guests. `volumes` has the sizes of the requested volumes that it has.
    Memory is in bytes. `bridges` is None if guests are simulated."""

    name: str
    problem: str = ""
    kvm: bool = True
    qemu: tuple[int, ...] = ()
    processor: Processor = Processor()
    memory: int = 0
    memory_free: int = 0
    bridges: frozenset[str] | None = None
    storages: dict[str, Space] = field(default_factory=dict)
    volumes: dict[str, int] = field(default_factory=dict)
    lacks: dict[Kind, str] = field(default_factory=dict)  # why it cannot run a kind of guest
    loads_tpm: bool = False  # from tpmstate0; release 0.2.0 does not, and omits this field
    tags_nics: bool = False  # likewise: release 0.2.0 may put a tagged guest into the untagged network
    addresses: Addresses | None = None  # likewise
    converts_disks: bool = False  # likewise
    sets_zfs_properties: bool = False  # of a migrated volume; release 0.3.0 does not
    mappings: frozenset[str] = frozenset()  # those with an entry for this node, like pci/gpu
    cpu_refusals: dict[str, str] | None = None  # for each surveyed CPU, by its key; release 0.3.0 omits this field
    unmet: Unmet = ()
    lends_replicas: bool = False  # to a migration; release 0.3.0 does not
    replicates_snapshots: bool = False  # on ZFS; release 0.4.0 does not

    def shares(self, volume: str) -> bool:
        return self.storages.get(storage_of(volume), Space()).shared


@dataclass(frozen=True, slots=True)
class Image:
    """A volume on the source; sizes in bytes. `other_guest` also uses it, or is linked to it."""

    path: str
    size: int
    used: int
    other_guest: int | None = None
    foreign: ForeignData = ForeignData()


@dataclass(frozen=True, slots=True)
class Constraints:
    """What the HA rules require of a guest. `obstacles` has, by node, why the guest may not migrate there,
    and `unfit` why HA could not start it or a companion there."""

    obstacles: Mapping[str, str] = field(default_factory=dict)
    companions: frozenset[int] = frozenset()
    opponents: frozenset[int] = frozenset()
    unfit: Mapping[str, str] = field(default_factory=dict)


@dataclass(frozen=True, slots=True)
class Replica:
    """The volumes that a replication job copies, and those that its target already has.

    `states` are the RAM, EFI and TPM volumes of snapshots, which it also copies."""

    volumes: frozenset[str]
    present: frozenset[str]
    states: frozenset[str] = frozenset()


@dataclass(frozen=True, slots=True)
class Migrant:
    """A guest on its source. `images` are its existing volumes on local storage. `unshared` are volumes that are
    declared as shared and exist on the source, but not on every surveyed node."""

    guest_id: int
    config: GuestConfig
    images: Mapping[str, Image]
    running: bool = False
    memory: int = 0
    memory_used: int = 0
    transport: Transport = Transport()
    constraints: Constraints = field(default_factory=Constraints)
    unshared: tuple[str, ...] = ()
    cpu: RequiredCpu | None = None
    force: bool = False  # local devices do not block an offline migration
    replicas: Mapping[str, Replica] = field(default_factory=dict)  # by node

    @property
    def live(self) -> bool:
        return self.running and self.config.kind is Kind.MACHINE

    @property
    def restarts(self) -> bool:
        return self.running and not self.live


@dataclass(frozen=True, slots=True)
class Transfer:
    """A volume that becomes `to`. It is `mirrored` if the running VM writes to it, and otherwise copied first."""

    volume: str
    to: str
    image: Image
    mirrored: bool
    by_zfs: bool = False  # both ends are on ZFS
    replicated: bool = False  # its replication job transfers it
    has_replica: bool = False  # so only the changes are sent, whose size is unknown

    @property
    def takes(self) -> int:
        """Bytes on the target: a mirror fills the holes of a raw image."""
        if self.replicated:
            return 0 if self.has_replica else self.image.used
        return self.image.size if self.mirrored and format_of(self.to) == "raw" else self.image.used

    @property
    def involves_pool(self) -> bool:
        """If so, it is not copied as a file."""
        return bool(on_pool(self.volume) or on_pool(self.to))


@dataclass(frozen=True, slots=True)
class Plan:
    """`discs` has the sizes of the ISO images that are copied to the target. `warnings` do not block.

    A plan without hindrances has no `route` only if the target runs release 0.2.0."""

    target: str
    transfers: tuple[Transfer, ...] = ()
    discs: Mapping[str, int] = field(default_factory=dict)
    hindrances: tuple[Hindrance, ...] = ()
    warnings: tuple[Hindrance, ...] = ()
    missing_storages: tuple[str, ...] = ()
    route: Route | None = None
    transport: Transport = Transport()

    @property
    def refusal(self) -> str:
        return joined(map(str, self.hindrances))

    @property
    def replicated(self) -> tuple[str, ...]:
        return tuple(each.volume for each in self.transfers if each.replicated)

    @property
    def copied(self) -> tuple[Transfer, ...]:
        """The transfers that do not use a replica."""
        return tuple(each for each in self.transfers if not each.replicated)

    @property
    def disk_bytes(self) -> int:
        return sum(each.image.used for each in self.transfers if not each.has_replica) + sum(self.discs.values())

    @property
    def new_storages(self) -> set[str]:
        """The storages that receive a volume from another storage. Keeping a storage needs no permission on it."""
        return {storage_of(each.to) for each in self.transfers if storage_of(each.to) != storage_of(each.volume)}

    def room(self) -> Counter[str]:
        """Bytes needed on each storage of the target."""
        taken: Counter[str] = Counter()
        for volume, size in (*((each.to, each.takes) for each in self.transfers), *self.discs.items()):
            taken[storage_of(volume)] += size
        return taken
