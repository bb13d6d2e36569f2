"""Requests that migrate guests. Each must be sent to the source node. Sizes are in bytes."""

from __future__ import annotations

from typing import Literal, NotRequired, TypedDict

from cluster.control.request import Request
from cluster.control.responses import TaskStarted


class Blocker(TypedDict):
    cause: str
    way_out: str


class LocalDisk(TypedDict):
    volid: str
    size: int
    cdrom: int
    is_unused: int
    is_attached: NotRequired[int]
    is_cloudinit: NotRequired[int]
    is_tpmstate: NotRequired[int]
    is_vmstate: NotRequired[int]
    replicate: NotRequired[int]
    shared: NotRequired[int]
    referenced_in_pending: NotRequired[int]
    referenced_in_snapshot: NotRequired[dict[str, int]]
    drivename: NotRequired[str]


class TargetNode(TypedDict):
    node: str
    memory_free: int
    missing_storages: list[str]
    hindrances: list[Blocker]
    warnings: list[Blocker]


class Estimate(TypedDict):
    size: int
    duration_s: float
    pause_s: float
    slowed: bool  # the guest would be throttled


class MigrationPlan(TypedDict):
    running: bool
    devices: list[str]
    mappings: dict[str, str]
    has_cpu: bool
    local_disks: list[LocalDisk]
    common_cpu: str
    nodes: list[TargetNode]  # the best first
    target: str  # the requested node, or else the best
    forecast: Estimate | None  # None if the migration is blocked


class Recommendation(TypedDict):
    vmid: int
    target: str
    frees: int


class PlacementStatus(TypedDict):
    memory: float  # the share in use
    automatic: bool
    maintenance: Literal["", "on", "ending"]
    advice: Recommendation | None


class PlannedMigration(TypedDict):
    vmid: int
    name: str
    running: int
    restarts: int
    target: str
    size: int
    hindrances: list[Blocker]
    losses: NotRequired[list[Blocker]]  # release 0.3.0 omits this field


class PlanMigration(Request[MigrationPlan], tag="guest.migration-plan"):
    vmid: int
    target: str = ""
    storages: str = ""
    user: str = "root@pam"


class MigrateGuest(Request[TaskStarted], tag="guest.migrate"):
    """A running guest requires `online`; a container is then restarted. Raises Conflict with all blockers.

    `storages` is one storage for all local disks, or pairs like `local:fast`. `network` and `type` override the
    datacenter's `migration` option, and require root@pam."""

    vmid: int
    target: str
    online: bool = False
    storages: str = ""
    limit_kib_s: int | None = None
    user: str = "root@pam"
    shutdown_s: int = 180
    network: str = ""
    type: Literal["", "secure", "insecure"] = ""
    force: bool = False  # root@pam may migrate a stopped VM that has local devices


class MigrateGuests(Request[TaskStarted], tag="guest.migrate-all"):
    """Migrate `vmids`, or all guests that `user` may migrate, `workers` at a time."""

    target: str
    vmids: list[int] = []
    workers: int | None = None
    user: str = "root@pam"


class PlanMigrations(Request[list[PlannedMigration]], tag="guest.migrate-all-plan"):
    """What `MigrateGuests` would do."""

    target: str
    vmids: list[int] = []
    user: str = "root@pam"


class Placement(Request[PlacementStatus], tag="placement"):
    user: str = "root@pam"


class SwitchBalance(Request[None], tag="placement.balance"):
    """Set whether this node applies its own recommendation."""

    automatic: bool
    user: str = "root@pam"


class PlanMaintenance(Request[list[PlannedMigration]], tag="maintenance.plan"):
    """In the order in which the guests would migrate."""

    stopped: bool = False
    restart: bool = False
    user: str = "root@pam"


class BeginMaintenance(Request[TaskStarted], tag="maintenance.begin"):
    """Migrate the running guests away, or all with `stopped`. The task fails if any is left at the deadline."""

    stopped: bool = False
    restart: bool = False  # running containers as well
    workers: int | None = None
    deadline_s: int = 3600
    user: str = "root@pam"


class EndMaintenance(Request[TaskStarted], tag="maintenance.end"):
    """Raises Conflict if the node is not in maintenance mode."""

    bring_back: bool = True
    workers: int | None = None
    deadline_s: int = 3600
    user: str = "root@pam"
