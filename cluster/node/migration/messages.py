"""Requests between nodes about a migration. `task` is the migration's UPID, as recorded in the guest's config."""

from __future__ import annotations

import msgspec

from cluster.guests.required_cpu import RequiredCpu
from cluster.hypervisor.migration_target import Software
from cluster.hypervisor.migrator import Channel


class Survey(msgspec.Struct, frozen=True, tag="survey"):
    """Returns the Host, with the `library` volumes that it has and its images of `guest_id` on `storages`."""

    library: tuple[str, ...] = ()
    guest_id: int = 0
    storages: tuple[str, ...] = ()
    cpus: dict[str, RequiredCpu] = {}  # to be checked; `Host.cpu_refusals` has the same keys


class Probe(msgspec.Struct, frozen=True, tag="probe"):
    """A stream of zeros, to measure bandwidth."""


class Pull(msgspec.Struct, frozen=True, tag="pull"):
    """Sent to the source, for the stream that waits under this ticket."""

    ticket: str


class Listen(msgspec.Struct, frozen=True, tag="listen"):
    """Returns `Listening`. Release 0.4.0 requires the fields, and with 0 `ports` it only reports its software."""

    authority: str
    address: str
    ports: int


class Listening(msgspec.Struct, frozen=True):
    """Release 0.4.0 sends through the tunnel if there is a `problem`. `has_relay`: the node supports `RunRelay`."""

    software: Software
    problem: str = ""
    has_relay: bool = False


class Pickup(msgspec.Struct, frozen=True):
    """How the target gets a stream: from its address `target`, at the address `source`, with a certificate of the CA
    `authority`. Without `tunnel_port`, the tunnel goes through the site. Release 0.2.0 neither sends nor reads this."""

    source: str
    target: str
    authority: str
    relay_port: int = 0
    tunnel_port: int = 0


class ListAddresses(msgspec.Struct, frozen=True, tag="list-addresses"):
    """Returns the node's `Addresses`."""


class Measure(msgspec.Struct, frozen=True, tag="measure"):
    """Pulls a stream of zeros, and returns its bytes per second."""

    source: str
    ticket: str
    pickup: Pickup | None


class FetchDisc(msgspec.Struct, frozen=True, tag="fetch-disc"):
    """Pulls an ISO image that the node lacks, if `user` may read it."""

    source: str
    task: str
    user: str
    volume: str
    size: int
    ticket: str
    pickup: Pickup | None


class OfMigration(msgspec.Struct, frozen=True):
    guest_id: int
    task: str


class Expect(OfMigration, frozen=True, tag="expect"):
    """Lasts as long as the migration. Returns warnings, once the target has acted on the outcome."""


class Prepare(OfMigration, frozen=True, tag="prepare"):
    """Creates the `empty` volumes with these sizes. Returns the target's paths of the volumes that the VM opens."""

    user: str
    empty: dict[str, int]
    discs: tuple[str, ...]


class Fetch(OfMigration, frozen=True, tag="fetch"):
    """Pulls a volume's content; with `again`, only what has changed since the last time."""

    ticket: str
    volume: str
    again: bool = False
    pickup: Pickup | None = None


class FetchState(OfMigration, frozen=True, tag="fetch-state"):
    """Pulls one state of a volume that is on a pool on either node. The first one creates it with `size` bytes.

    It is kept as `snapshot`, if that is given. With `by_zfs` the stream is ZFS's own, and names the snapshot itself."""

    ticket: str
    volume: str
    size: int
    is_first: bool
    snapshot: str
    by_zfs: bool
    pickup: Pickup | None = None


class FinishVolume(OfMigration, frozen=True, tag="finish-volume"):
    """Follows the last `FetchState` of a volume. Returns warnings.

    `properties` are as in `zfs_properties.py`. Release 0.3.0 ignores them, and returns None."""

    volume: str
    size: int
    by_zfs: bool
    properties: dict[str, dict[str, str]] = {}


class Connect(OfMigration, frozen=True, tag="connect"):
    """Connects a pulled stream to the hypervisor, and returns when that closes it."""

    ticket: str
    channel: Channel
    pickup: Pickup | None = None


class RunRelay(OfMigration, frozen=True, tag="run-relay"):
    """Makes `count` connections to the source's live relay: one for the memory, then one for each mirrored disk.

    Lasts as long as the migration. Returns the reason if it cannot connect."""

    ticket: str
    count: int
    pickup: Pickup


class Holds(OfMigration, frozen=True, tag="holds"):
    """Returns whether the VM is waiting, paused, on the target."""


class SendBack(msgspec.Struct, frozen=True, tag="send-back"):
    """Returns when the guest has migrated to `node`."""

    guest_id: int
    node: str
    user: str


class StartClone(msgspec.Struct, frozen=True, tag="start-clone"):
    """Returns when the VM, which the caller has cloned for this node, is running."""

    guest_id: int
    user: str


_Volumes = FetchDisc | Fetch | FetchState | FinishVolume
_Live = Listen | Connect | RunRelay
Call = ListAddresses | Measure | Survey | Expect | Prepare | _Volumes | _Live | Holds | SendBack | StartClone
Message = Call | Probe | Pull
