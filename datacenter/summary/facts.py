"""What the Summary needs from the daemon besides the cluster state, as far as the user may see it."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any

from cluster.control.job_requests import BackupJobs
from cluster.control.snapshot_requests import ClusterSnapshots
from cluster.control.storage_requests import StorageStates
from cluster.errors import QuireError
from datacenter import gateway
from datacenter.machines import inventory
from datacenter.machines.inventory import Guest
from datacenter.sheets.privileges import Privileges


@dataclass(frozen=True, slots=True)
class Facts:
    """Configuration, which changes rarely. Usage comes from the cluster state.

    `storages` maps each enabled (node, storage) to whether it is shared. `next_backup_s` is Unix time.
    If the daemon refused a request, `problem` has its message and the rest is empty."""

    privs: Privileges
    guests: list[Guest]
    storages: dict[tuple[str, str], bool]
    has_backup_job: bool
    next_backup_s: float | None
    problem: str = ""
    old_snapshots: int = 0


async def load(request: Any) -> Facts:
    """Never fails: the cluster's health matters most when its configuration cannot be read."""
    try:
        return await _load(request)
    except QuireError as error:
        return Facts(Privileges(request.quire_user.username, {}), [], {}, False, None, problem=error.message)


async def _load(request: Any) -> Facts:
    user = request.quire_user.username
    storages = await gateway.call(StorageStates(user))
    jobs = (await gateway.call(BackupJobs(user=user)))["jobs"]
    return Facts(
        privs=await Privileges.of(request),
        guests=await inventory.configured(user),
        storages={(row["node"], row["storage"]): row["shared"] for row in storages if row["here"] and row["enabled"]},
        has_backup_job=bool(jobs),
        next_backup_s=min((job["next_s"] for job in jobs if job["next_s"]), default=None),
        old_snapshots=await _old_snapshots(user),
    )


async def _old_snapshots(user: str) -> int:
    try:
        return (await gateway.call(ClusterSnapshots(user, "old", limit=0)))["old"]
    except QuireError:  # the first call parses many configs, and may time out
        return 0
