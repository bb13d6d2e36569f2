"""The record of an operation in the store. There is no coordinator: each node carries out its own steps.

The nodes work in parallel within a stage, and a stage begins when the one before has ended on all nodes. The plan can
be large and rarely changes, so the status that changes with every step is a second file.
"""

from __future__ import annotations

from collections import defaultdict
from dataclasses import dataclass
from functools import cached_property, lru_cache
from typing import Literal

import msgspec
from msgspec import Struct
from msgspec.structs import replace

from cluster import codec
from cluster.ceph.disks import OsdSpec
from cluster.ceph.maps import Daemon, Osd
from cluster.message import Message
from cluster.replica.tree import Tree

# A plan destroys OSDs, so it is in the directory that only root@pam may write.
FOLDER, PLAN, STATUS = "priv", "priv/ceph-operation.json", "priv/ceph-operation-status.json"
LOCK_OWNER = "operation"

Action = Literal[
    "install",
    "initialize",
    "create-daemon",
    "create-osd",
    "create-pool",
    "create-fs",
    "verify",
    "drain",
    "stop-osds",
    "destroy-osd",
    "recover",
    "remove-node",
    "restart",
    "reduce-fs",
    "restore-fs",
    "require-release",
    "halt",
    "discard-osds",
    "restore-osds",
    "clear-noout",
    "purge",
    "clean-host",
]


class Step(Struct, frozen=True, omit_defaults=True):
    """Repeatable. `osds` are as they were when the operation was planned; `target` names a node or a storage."""

    stage: int
    node: str
    action: Action
    target: str = ""
    daemon: Daemon | None = None
    spec: OsdSpec | None = None
    osds: tuple[Osd, ...] = ()
    noout: bool = False
    settings: dict[str, str] = {}  # of the file system `target`, before the operation


class Setup(Struct, frozen=True, kw_only=True):
    """The settings of a new cluster. `monitors` has their addresses by node."""

    network: str
    cluster_network: str
    size: int
    min_size: int
    pg_num: int
    monitors: dict[str, str]


class Plan(Struct, frozen=True, kw_only=True, omit_defaults=True):
    """`steps` are sorted by stage. A cancellation replaces them with those that clean up."""

    kind: Literal["deploy", "add-disks", "add-node", "replace-disk", "retire-node", "restart"]
    title: str
    steps: tuple[Step, ...]
    id: str = ""
    subject: str = ""  # the ID of its task
    start: int = 0
    notes: tuple[str, ...] = ()
    setup: Setup | None = None
    timeout_s: int = 600
    is_cleanup: bool = False


class Position(Struct, frozen=True, omit_defaults=True):
    """A node has finished `done` steps. The other fields describe its next one."""

    done: int = 0
    upid: str = ""
    message: str = ""
    percent: int = 0
    has_failed: bool = False


class Status(Struct, frozen=True, kw_only=True):
    """`user` started this attempt on `node`, whose task follows the whole operation."""

    id: str
    user: str
    node: str
    attempt: int = 0
    state: Literal["running", "failed", "ended"] = "running"
    message: str = ""
    changed: int = 0
    positions: dict[str, Position] = {}


@dataclass(frozen=True)
class Operation:
    plan: Plan
    status: Status

    @property
    def title(self) -> str:
        return self.plan.title

    @property
    def key(self) -> tuple[str, int]:
        """Changes with every retry and cancellation."""
        return self.status.id, self.status.attempt

    @property
    def is_running(self) -> bool:
        return self.status.state == "running"

    @property
    def nodes(self) -> list[str]:
        return sorted(self.steps)

    @cached_property
    def steps(self) -> dict[str, list[Step]]:
        by_node = defaultdict(list)
        for step in self.plan.steps:
            by_node[step.node].append(step)
        return dict(by_node)

    @cached_property
    def current(self) -> dict[str, Step]:
        """By node, the steps that may run now."""
        following = [step for node in self.steps for step in self.remaining(node)[:1]]
        stage = min((step.stage for step in following), default=0)
        return {step.node: step for step in following if step.stage == stage}

    def position(self, node: str) -> Position:
        return self.status.positions.get(node, Position())

    def remaining(self, node: str) -> list[Step]:
        return self.steps.get(node, [])[self.position(node).done :]

    def begun(self) -> list[Step]:
        """The steps that may have changed something."""
        done = (step for node, steps in self.steps.items() for step in steps[: self.position(node).done])
        return [*done, *self.current.values()]

    def with_status(self, **changes: object) -> Operation:
        return Operation(self.plan, replace(self.status, **changes))

    def with_position(self, node: str, **changes: object) -> Operation:
        return self.with_status(positions=self.status.positions | {node: replace(self.position(node), **changes)})

    def advanced(self, node: str, done: int) -> Operation:
        after = self.with_position(node, done=done, message="", percent=0, has_failed=False)
        return after if after.current else after.with_status(state="ended", message="")

    def failed(self, node: str, reason: str) -> Operation:
        """The first failure names the cause."""
        if self.status.state == "ended":
            return self
        message = self.status.message or Message("Stopped at {node}: {reason}", node=node, reason=reason)
        return self.with_position(node, message=reason, has_failed=True).with_status(state="failed", message=message)

    def retried(self, user: str, node: str) -> Operation:
        positions = {name: Position(each.done, each.upid) for name, each in self.status.positions.items()}
        status = Status(id=self.plan.id, user=user, node=node, attempt=self.status.attempt + 1, positions=positions)
        return Operation(self.plan, status)


def read(tree: Tree) -> Operation | None:
    """The current or the last operation."""
    status = tree.read(STATUS)
    return parse(tree.read(PLAN) or b"", status) if status else None


def unfinished(tree: Tree) -> Operation | None:
    """Also one that has failed, and waits for a retry or a cancellation."""
    found = read(tree)
    return found if found and found.status.state != "ended" else None


@lru_cache(maxsize=2)
def parse(plan: bytes, status: bytes) -> Operation | None:
    try:
        found = Operation(_plan(plan), codec.unpack_json(status, Status))
    except (msgspec.MsgspecError, ValueError):
        return None
    return found if found.plan.id == found.status.id else None


@lru_cache(maxsize=1)
def _plan(data: bytes) -> Plan:
    return codec.unpack_json(data, Plan)
