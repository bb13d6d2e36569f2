"""Requests about high availability. A `sid` is vm:100 or ct:101, or just the number."""

from __future__ import annotations

from typing import Literal, NotRequired, TypedDict

from cluster.control.request import Request
from cluster.errors import NotFound
from cluster.secret import Secret

Act = Literal["add", "change", "remove"]


class ConfigFile(TypedDict):
    """The sections of `ha/resources.cfg` or `ha/rules.cfg`. `notes` describe the ignored entries."""

    rows: list[dict[str, str | int | list[str]]]
    digest: str
    notes: list[str]


class Resources(Request[ConfigFile], tag="ha.resources"):
    user: str = "root@pam"


class ChangeResource(Request[None], tag="ha.change-resource"):
    """With `purge`, a removed resource is also removed from its rules."""

    sid: str
    act: Act
    values: dict[str, str] = {}
    delete: list[str] = []
    digest: str = ""
    purge: bool = True
    user: str = "root@pam"


class Rules(Request[ConfigFile], tag="ha.rules"):
    user: str = "root@pam"


class ChangeRule(Request[None], tag="ha.change-rule"):
    """Raises InvalidInput for a rule that contradicts others."""

    rule: str
    act: Act
    type: str = ""
    values: dict[str, str] = {}
    delete: list[str] = []
    digest: str = ""
    user: str = "root@pam"


class HaGroups(Request[ConfigFile], tag="ha.groups"):
    user: str = "root@pam"


class ChangeHaGroup(Request[None], tag="ha.change-group"):
    """A group with members cannot be removed."""

    group: str
    act: Act
    values: dict[str, str] = {}
    delete: list[str] = []
    digest: str = ""
    user: str = "root@pam"


MoveResult = TypedDict(
    "MoveResult",
    {"sid": str, "requested-node": str, "comigrated-resources": list[str], "blocking-resources": list[dict[str, str]]},
)


class MoveResource(Request[MoveResult], tag="ha.move"):
    """Nothing moves if a resource blocks the move."""

    sid: str
    node: str
    how: Literal["migrate", "relocate"] = "migrate"
    user: str = "root@pam"


class Command(Request[None], tag="ha.command"):
    """Queues a command for the master. `subject` is a resource, a node, or the disarm mode."""

    command: Literal[
        "stop", "retry", "enable-node-maintenance", "disable-node-maintenance", "node-is-off", "disarm-ha", "arm-ha"
    ]
    subject: str = ""
    timeout_s: int = 0
    user: str = "root@pam"


class NodeRow(TypedDict):
    node: str
    state: str
    online: bool
    holds_lease: bool
    mode: str
    watchdog_s: float
    certain_s: float
    has_fence_device: bool
    maintenance: bool
    fence: dict[str, str | int] | None
    left_s: int | None


class Failover(TypedDict):
    """`target` is empty if the guest would stay; `reason` explains either case."""

    sid: str
    source: str
    target: str
    reason: str
    starts: bool
    copy_s: int  # the time of the replica that it would start from
    name: NotRequired[str]


class ServiceRow(TypedDict):
    sid: str
    name: str
    node: str
    state: str
    crm_state: str
    target: str
    reason: str
    fate: Failover | None


class HaStatus(TypedDict):
    status: dict[str, object]  # ha/manager_status
    agents: dict[str, dict[str, object]]  # each node's lrm_status
    nodes: list[NodeRow]
    services: list[ServiceRow]
    quorum: dict[str, str | int]
    known_s: float
    lease_s: float
    problem: str


class GetHaStatus(Request[HaStatus], tag="ha.standing"):
    """With `foreseen`, each service has the `fate` that would follow a failure of its node."""

    foreseen: bool = False
    user: str = "root@pam"


class StatusLines(Request[list[dict[str, str | int]]], tag="ha.status-lines"):
    """The rows of /cluster/ha/status/current."""

    user: str = "root@pam"


class SimulateFailure(Request[list[Failover]], tag="ha.foresee"):
    """Simulates the failure of these nodes. The guests are listed in placement order."""

    nodes: list[str]
    user: str = "root@pam"
    cut_off: tuple[str, ...] = ()  # nodes that keep running, but lose their connection to Ceph


class Decision(TypedDict):
    serial: int
    time_s: int
    master: str
    moves: list[dict[str, str]]


class ReplayedDecision(Decision):
    situation: dict[str, object]
    again: list[dict[str, str]]  # the moves that the same situation gives now


class Decisions(Request[list[Decision]], tag="ha.decisions"):
    """Newest first."""

    user: str = "root@pam"


class Replay(Request[ReplayedDecision], tag="ha.replay"):
    serial: int
    user: str = "root@pam"


class FenceDevice(TypedDict):
    node: str
    agent: str
    options: str  # only for root, and without secrets


class FenceDevices(Request[list[FenceDevice]], tag="ha.fence-devices"):
    user: str = "root@pam"


class ChangeFenceDevice(Request[None], tag="ha.change-fence-device"):
    """`options` are lines of name=value. Without `agent`, the node's device is removed."""

    node: str
    agent: str = ""
    options: Secret = Secret()
    password: Secret = Secret()
    user: str = "root@pam"


class TryFenceDevice(Request[Literal["on", "off"]], tag="ha.try-fence-device"):
    """Queries the node's power state without changing it."""

    node: str
    user: str = "root@pam"


def missing_resource(text: str) -> NotFound:
    """API clients match these words. For a bare guest ID, they look for "does not exist"."""
    reason = "" if ":" in text else ": the guest does not exist, or HA does not manage it"
    return NotFound(f"no such resource '{text}'{reason}")
