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
from cluster.guests.volume_ids import storage_of
from cluster.guests.without_quorum import shared_disk
from cluster.message import Message
from cluster.storage import definition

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
    return has_ha or any(uses_shared_storage(each, files.get(definition.PATH)) for each in guests)


def uses_shared_storage(guest: config.GuestConfig, storage_cfg: bytes | None) -> bool:
    shared = _shared_storages(storage_cfg)
    detached = [*unfinished.volumes(guest), *(value for key, value in guest.main.items() if key.startswith("unused"))]
    return bool(shared_disk(guest, shared)) or any(storage_of(each) in shared for each in detached)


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
def _shared_storages(storage_cfg: bytes | None) -> frozenset[str]:
    return frozenset(each.name for each in definition.storages(storage_cfg or b"") if each.shared)


def _guest_kind(path: str, node: str) -> Kind | None:
    """For a guest of this node, also in the trash."""
    folder, _, name = path.rpartition("/")
    kinds = {f"nodes/{node}/{kind.folder}": kind for kind in Kind}
    kinds[f"nodes/{node}/deleted-guests"] = Kind.CONTAINER if name.endswith("-lxc.conf") else Kind.MACHINE
    return kinds.get(folder) if name.endswith(".conf") else None
