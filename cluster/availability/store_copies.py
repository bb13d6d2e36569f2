"""Keeps guests from starting automatically in a copy of a cluster's store, as after a forced leave or an import.

The cluster continues with the original. It may have failed this node's guests over, and its nodes renew their leases
there, so in the copy those leases would expire while the guests still run.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping
from functools import lru_cache

from msgspec.structs import replace

from cluster.availability import resources, status
from cluster.availability.status import AgentStatus, Disarm, Status
from cluster.guests import config
from cluster.guests.keys import Kind
from cluster.guests.without_quorum import shared_disk
from cluster.message import Message
from cluster.storage import definition

DISARMED = Message(
    "No guest will start automatically on this node, because the cluster may still run the same guests. Check that "
    "they run nowhere else, and then arm HA."
)


def may_be_outdated(node: str, members: Collection[str]) -> bool:
    """For a node that leaves. A store that no longer lists the node has every change up to its removal."""
    return node in members and len(members) > 1


def disarmed(files: Mapping[str, bytes], node: str) -> dict[str, bytes]:
    """The files that `node` must write. Even once armed, it takes over a guest only after a confirmed power-off."""
    changed = {}
    decided = status.read(files.get(status.PATH), Status) or Status()
    if may_start_twice(files, node):
        changed[status.PATH] = status.render(replace(decided, fences={}, disarm=Disarm("freeze"), is_copy=True))
    others = {path.split("/")[1] for path in files if path.startswith("nodes/")} - {node}
    for path in map(status.agent_path, sorted(others)):
        if (report := status.read(files.get(path), AgentStatus)) and (report.guards or report.lease_s):
            changed[path] = status.render(status.NO_REPORT)
    return changed


@lru_cache(maxsize=1)
def suspends_boot_starts(manager_status: bytes | None) -> bool:
    """The cluster may have put more guests under HA since the copy was made, and failed them over."""
    return (status.read(manager_status, Status) or Status()).is_copy


def may_start_twice(files: Mapping[str, bytes], node: str) -> bool:
    """Whether HA or a boot could start a guest whose disks the cluster can open too."""
    if resources.parse(files.get(resources.PATH, b""))[0]:
        return True
    shared = {each.name for each in definition.storages(files.get(definition.PATH, b"")) if each.shared}
    guests = (config.parse(data, kind) for path, data in files.items() if (kind := _guest_kind(path, node)))
    return any(each.main.get("onboot") == "1" and shared_disk(each, shared) for each in guests)


def is_input(path: str, node: str) -> bool:
    """Whether `may_start_twice` reads this file."""
    return path in (resources.PATH, definition.PATH) or _guest_kind(path, node) is not None


def _guest_kind(path: str, node: str) -> Kind | None:
    kinds = {f"nodes/{node}/qemu-server": Kind.MACHINE, f"nodes/{node}/lxc": Kind.CONTAINER}
    return kinds.get(path.rpartition("/")[0]) if path.endswith(".conf") else None
