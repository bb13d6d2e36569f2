"""Keeps a node with a copy of a cluster's store, as after a forced leave or an import, from acting on its own.

The cluster continues with the original. It may have failed this node's guests over, and its nodes renew their leases
there, so in the copy those leases would expire while the guests still run.
"""

from __future__ import annotations

from collections.abc import Mapping
from functools import lru_cache

from msgspec.structs import replace

from cluster.availability import resources, status
from cluster.availability.files import COMMANDS
from cluster.availability.status import AgentStatus, Disarm, Status
from cluster.guests import config, unfinished
from cluster.guests.keys import Kind
from cluster.guests.ownership import named_images
from cluster.guests.volume_ids import storage_of
from cluster.guests.without_quorum import is_diskless, shared_disk
from cluster.message import Message
from cluster.storage import definition, edits

DISARMED = Message(
    "Automatic guest operations will be suspended on this node, because the cluster may still use the same disks. "
    "To resume them, see 'HA on a former member' in the manual."
)


def live_restore_warning(guest: str | int) -> str:
    return Message(
        "Guest {guest} is locked, because its live restore may not have finished. Unlock it, and restore it again "
        "unless you know that it has.",
        guest=guest,
    )


def disarmed(files: Mapping[str, bytes], node: str) -> dict[str, bytes]:
    """The files that `node` must write. Even once armed, it takes over a guest only after a confirmed power-off."""
    changed = {}
    decided = status.read(files.get(status.PATH), Status) or Status()
    if may_conflict(files, node):
        changed[status.PATH] = status.render(replace(decided, fences={}, disarm=Disarm("freeze"), is_copy=True))
        changed |= {COMMANDS: b""} if files.get(COMMANDS) else {}  # one of them could arm HA
    others = {path.split("/")[1] for path in files if path.startswith("nodes/")} - {node}
    for path in map(status.agent_path, sorted(others)):
        if (report := status.read(files.get(path), AgentStatus)) and (report.guards or report.lease_s):
            changed[path] = status.render(status.NO_REPORT)
    return changed


@lru_cache(maxsize=1)
def is_unconfirmed(manager_status: bytes | None) -> bool:
    """Whether the store is such a copy, and the administrator has not armed HA since."""
    return (status.read(manager_status, Status) or Status()).is_copy


def may_conflict(files: Mapping[str, bytes], node: str) -> bool:
    """Whether this node and the cluster could both act on a guest."""
    guests = (config.parse(data, kind) for path, data in files.items() if (kind := _guest_kind(path, node)))
    has_ha = bool(resources.parse(files.get(resources.PATH, b""))[0])
    return has_ha or any(
        may_share_disks(each, files.get(definition.PATH)) or (each.main.get("onboot") == "1" and is_diskless(each))
        for each in guests
    )


def may_share_disks(guest: config.GuestConfig, storage_cfg: bytes | None) -> bool:
    """A missing `shared` flag on a directory or device proves nothing: the cluster may have set it since."""
    local, volumes = _local_storages(storage_cfg), {*named_images(guest), *unfinished.volumes(guest)}
    return bool(shared_disk(guest, local)) or not local.issuperset(map(storage_of, volumes))


def inherited_sharing(restored_cfg: bytes, clusters_cfg: bytes | None) -> dict[str, bytes]:
    """The files to write after an undone join, if the cluster has marked even `local` as shared."""
    if definition.LOCAL in _local_storages(restored_cfg) - _local_storages(clusters_cfg):
        return {definition.PATH: edits.changed(restored_cfg, definition.LOCAL, {"shared": "1"}, ())}
    return {}


def is_input(path: str, node: str) -> bool:
    """Whether `may_conflict` reads this file."""
    return path in (resources.PATH, definition.PATH) or _guest_kind(path, node) is not None


def without_operations(files: Mapping[str, bytes]) -> tuple[dict[str, bytes], list[str]]:
    """The guest configs to write in a store from the past, whose pending operations may have ended since, and notes."""
    changed, notes = {}, []
    for path, data in files.items():
        kind = _guest_kind(path, path.partition("/")[2].partition("/")[0])
        if kind and unfinished.read(guest := config.parse(data, kind)) is not None:
            name = path.rpartition("/")[2].removesuffix(".conf")
            note = Message("The unfinished operation on guest {guest} is not resumed.", guest=name)
            notes.append(live_restore_warning(name) if unfinished.is_live_restore(guest) else note)
            unfinished.abandon(guest)
            changed[path] = config.render(guest)
    return changed, notes


@lru_cache(maxsize=1)
def _local_storages(storage_cfg: bytes | None) -> frozenset[str]:
    unshared = (each for each in definition.storages(storage_cfg or b"") if not each.shared)
    return frozenset(each.name for each in unshared if each.can.is_pool or each.name == definition.LOCAL)


def _guest_kind(path: str, node: str) -> Kind | None:
    """For a guest of this node, also in the trash."""
    folder, _, name = path.rpartition("/")
    kinds = {f"nodes/{node}/{kind.folder}": kind for kind in Kind}
    kinds[f"nodes/{node}/deleted-guests"] = Kind.CONTAINER if name.endswith("-lxc.conf") else Kind.MACHINE
    return kinds.get(folder) if name.endswith(".conf") else None
