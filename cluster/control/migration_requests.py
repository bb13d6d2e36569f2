"""Requests that move machines between nodes, each asked of the node they are on. Rules as in `guest_requests.py`.

A hindrance is {cause, way_out}, a forecast {size, duration_s, pause_s, slowed}. Sizes are in bytes.
"""

from __future__ import annotations

from cluster.control.request import Request


class PlanMigration(Request, tag="guest.migration-plan"):
    """→ {running, local_disks: [{volid, size, cdrom}], devices: [key], common_cpu, has_cpu, nodes: [{node, memory_free,
    hindrances, warnings, missing_storages}], target, forecast}. The best node is first, and the `target` where none is
    given; the forecast is null where something hinders."""

    vmid: int
    target: str = ""
    storages: str = ""
    user: str = "root@pam"


class MigrateGuest(Request, tag="guest.migrate"):
    """→ {upid}. A running machine takes `online`. `storages`: one for all its local disks, or pairs like `local:fast`.
    A running container is restarted, and has `shutdown_s` to end. Raises Conflict with all that hinders."""

    vmid: int
    target: str
    online: bool = False
    storages: str = ""
    limit_kib_s: int | None = None
    user: str = "root@pam"
    shutdown_s: int = 180


class MigrateGuests(Request, tag="guest.migrate-all"):
    """→ {upid}: `vmids`, or all that `user` may migrate, `workers` at a time."""

    target: str
    vmids: list[int] = []
    workers: int | None = None
    user: str = "root@pam"


class Placement(Request, tag="placement"):
    """→ {memory: the share in use, maintenance: ""|on|ending, automatic, advice: null | {vmid, target, frees}}."""

    user: str = "root@pam"


class SwitchBalance(Request, tag="placement.balance"):
    """→ null: whether this node follows its own advice."""

    automatic: bool
    user: str = "root@pam"


class PlanMaintenance(Request, tag="maintenance.plan"):
    """→ [{vmid, name, running, restarts, target, size, hindrances}], in the order in which they would go."""

    stopped: bool = False
    restart: bool = False
    user: str = "root@pam"


class BeginMaintenance(Request, tag="maintenance.begin"):
    """→ {upid}: the running machines leave, with `stopped` all. The task fails when one has not by the deadline."""

    stopped: bool = False
    restart: bool = False  # running containers as well
    workers: int | None = None
    deadline_s: int = 3600
    user: str = "root@pam"


class EndMaintenance(Request, tag="maintenance.end"):
    """→ {upid}. Raises Conflict for a node that is not in maintenance."""

    bring_back: bool = True
    workers: int | None = None
    deadline_s: int = 3600
    user: str = "root@pam"
