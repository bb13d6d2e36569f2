"""Keeps HA from acting on a copy of a cluster's store, as after a forced leave or an import.

The cluster continues with the original. It may have failed this node's guests over, and its nodes renew their leases
there, so in the copy those leases would expire while the guests still run.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping
from functools import lru_cache

from msgspec.structs import replace

from cluster.availability import resources, status
from cluster.availability.status import AgentStatus, Disarm, Status
from cluster.message import Message

SHARED_FILES = (resources.PATH, status.PATH)  # all that `disarmed` reads on a node that has had no peers
DISARMED = Message(
    "HA will be disarmed on this node, because the cluster may still run the same guests. Arm HA only after you have "
    "checked that they run nowhere else."
)


def may_be_outdated(node: str, members: Collection[str]) -> bool:
    """For a node that leaves. A store that no longer lists the node has every change up to its removal."""
    return node in members and len(members) > 1


def disarmed(files: Mapping[str, bytes], node: str) -> dict[str, bytes]:
    """The files that `node` must write. Even once armed, it takes over a guest only after a confirmed power-off."""
    changed = {}
    decided = status.read(files.get(status.PATH), Status) or Status()
    if has_resources(files.get(resources.PATH)):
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


def has_resources(resources_cfg: bytes | None) -> bool:
    return bool(resources.parse(resources_cfg or b"")[0])
