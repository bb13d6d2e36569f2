"""Requests about package updates, of one node and of the whole cluster."""

from __future__ import annotations

from typing import Literal, TypedDict

import msgspec

from cluster.control.migration_requests import PlannedMigration
from cluster.control.request import Request

RELEASE_BYTES_MAX = 512 << 20

Reboot = Literal["needed", "always", "never"]
State = Literal["running", "pausing", "paused", "failed", "done", "canceled"]
Step = Literal["waiting", "refresh", "evacuate", "upgrade", "reboot", "health", "return", "done", "skipped"]


class NodeUpdates(TypedDict):
    """The numbers of pending packages. `warning` is about apt's lock. `error` is set if the node did not respond.
    `release` is the version of an uploaded release that is not installed yet."""

    node: str
    packages: int
    security: int
    reboot_required: bool
    reboot_expected: bool
    warning: str
    error: str
    release: str


class NodePlan(NodeUpdates):
    """A node's part of a rolling update. A guest without a `target` cannot migrate. An `error` blocks the update."""

    guests: list[PlannedMigration]


class Turn(msgspec.Struct, frozen=True):
    """A node's progress. `stays` are the guests that the plan named as unable to migrate, and `stopped` those that the
    reboot shuts down. `storages` and `ceph` were working before the update. `tasks` has a UPID for some steps.
    `warning` is set if the package sources failed, so that only an uploaded release was considered, or if the
    node lacks that release. `ceph_outdated` is set if the node gets new Ceph packages, until it reboots."""

    node: str
    step: Step = "waiting"
    stays: tuple[int, ...] = ()
    stopped: tuple[int, ...] = ()
    storages: tuple[str, ...] = ()
    ceph: tuple[str, ...] = ()
    was_in_maintenance: bool = False
    boot_id: str = ""
    tasks: dict[str, str] = {}
    warning: str = ""
    ceph_outdated: bool = False


class RollingUpdate(msgspec.Struct, frozen=True):
    """A rolling update. `start` and `changed` are Unix times. `message` is the reason for a failure or a wait.
    `release` is the version of an uploaded release, once any node is known to have one. With `at_once`, the update
    was not scheduled."""

    id: str
    user: str
    start: int
    changed: int
    nodes: tuple[Turn, ...]
    state: State = "running"
    message: str = ""
    reboot: Reboot = "needed"
    restart: bool = False
    shutdown: bool = False
    release: str = ""
    at_once: bool = False

    def is_due(self, now_s: float) -> bool:
        """Only a scheduled start depends on the clock, which may differ between the nodes."""
        return self.at_once or self.start <= now_s or any(each.step != "waiting" for each in self.nodes)

    @property
    def current(self) -> Turn | None:
        unfinished = (each for each in self.nodes if each.step not in ("done", "skipped"))
        return None if self.state == "canceled" else next(unfinished, None)

    @property
    def is_working(self) -> bool:
        return self.state in ("running", "pausing") and self.current is not None and self.current.step != "waiting"


class RefreshPackages(Request[str], tag="host.apt-update"):
    """Returns a UPID."""

    user: str = "root@pam"


class UpgradePackages(Request[str], tag="host.apt-upgrade"):
    """Returns a UPID. It migrates no guests and does not reboot."""

    user: str = "root@pam"


class ClusterUpdates(Request[list[NodeUpdates]], tag="updates.list"):
    user: str = "root@pam"


class PlanUpdate(Request[list[NodePlan]], tag="updates.plan"):
    """Without `nodes`, for all. `restart` also migrates running containers."""

    nodes: list[str] = []
    restart: bool = False
    user: str = "root@pam"


class StartUpdate(Request[None], tag="updates.start"):
    """`shutdown` lets a reboot shut down the guests that cannot migrate. `start` is a Unix time, or 0 for now."""

    nodes: list[str] = []
    reboot: Reboot = "needed"
    restart: bool = False
    shutdown: bool = False
    start: int = 0
    user: str = "root@pam"


class UpdateStatus(Request[RollingUpdate | None], tag="updates.status"):
    """The current or the last rolling update."""

    user: str = "root@pam"


class ControlUpdate(Request[None], tag="updates.control"):
    command: Literal["pause", "resume", "cancel"]
    user: str = "root@pam"


class PlaceRelease(Request[str], tag="updates.release-place"):
    """Returns the path of an empty file for the caller to fill. `size` is the archive's, if it is known."""

    size: int = 0
    user: str = "root@pam"


class UploadRelease(Request[str], tag="updates.release-upload"):
    """Returns a UPID. The archive is `size` bytes from `start` on in `file`, the name from `PlaceRelease`."""

    file: str
    start: int
    size: int
    user: str = "root@pam"


class DeleteRelease(Request[None], tag="updates.release-delete"):
    user: str = "root@pam"
