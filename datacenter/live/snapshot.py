"""An immutable snapshot of the cluster's state, and the pure function that applies a change to it."""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import Any

import msgspec

from cluster import codec
from cluster.errors import QuireError
from cluster.model import Change, ClusterState, NodeState, StoreState, TaskState, Trends

TASKS_MAX = 50
NO_TRENDS = Trends()


class OutOfSync(QuireError):
    """A change was missed or cannot be parsed. The only recovery is to load a new snapshot."""

    code = "out-of-step"


@dataclass(frozen=True, slots=True)
class Snapshot:
    """The state after change `number`. Numbers are comparable only within one `source`, a run of the daemon."""

    source: str
    number: int
    cluster: ClusterState
    tasks: tuple[TaskState, ...] = ()
    at_s: float = 0.0  # when the event behind the last change arrived; 0 before the first change

    def task(self, upid: str) -> TaskState | None:
        return next((task for task in self.tasks if task.upid == upid), None)


def parse_status(status: Any) -> Snapshot:
    """Parse the response to a Status request. Raises `OutOfSync`."""
    try:
        cluster = msgspec.convert(status["cluster"], ClusterState)
        tasks = msgspec.convert(status["tasks"], tuple[TaskState, ...])
        return Snapshot(str(status["source"]), int(status["number"]), cluster, _sort_tasks(tasks))
    except (KeyError, TypeError, ValueError) as error:
        raise OutOfSync(f"the daemon's status is not understood: {error}") from error


def parse_change(data: Any) -> Change:
    """Validate a change from the channel layer, which is not trusted. Raises `OutOfSync`."""
    try:
        return msgspec.convert(codec.unpack(data), Change)
    except ValueError as error:
        raise OutOfSync(f"a change is not understood: {error}") from error


def apply_change(snapshot: Snapshot, change: Change) -> Snapshot:
    """Raises `OutOfSync` unless the change is the next in sequence. An unknown topic only advances the number."""
    if change.number != snapshot.number + 1:
        raise OutOfSync(f"change {change.number} does not follow {snapshot.number}")
    try:
        changed = _APPLY[change.topic](snapshot, change.value) if change.topic in _APPLY else snapshot
    except (TypeError, ValueError) as error:
        raise OutOfSync(f"change {change.number} is not understood: {error}") from error
    return replace(changed, number=change.number, at_s=change.at_s)


def _sort_tasks(tasks: tuple[TaskState, ...]) -> tuple[TaskState, ...]:
    """Running tasks before finished ones, each newest first."""
    ordered = sorted(tasks, key=lambda task: (task.end_time_s is not None, -task.start_time_s, task.upid))
    return tuple(ordered[:TASKS_MAX])


def _apply_cluster(snapshot: Snapshot, value: Any) -> Snapshot:
    """The change omits metrics and the store's state, so they are carried over. Removed nodes' tasks are dropped."""
    new = msgspec.convert(value, ClusterState)
    known = {node.name: node for node in snapshot.cluster.nodes}
    nodes = tuple(_with_metrics(node, known.get(node.name)) for node in new.nodes)
    members = {new.local_node, *(node.name for node in nodes)}
    tasks = tuple(task for task in snapshot.tasks if task.node in members)
    return replace(snapshot, cluster=replace(new, nodes=nodes, store=new.store or snapshot.cluster.store), tasks=tasks)


def _with_metrics(node: NodeState, before: NodeState | None) -> NodeState:
    if before is None:
        return node
    trends = before.trends if node.trends == NO_TRENDS else node.trends
    node = replace(node, sample=node.sample or before.sample, trends=trends)
    if node.online is False:
        return node
    return replace(
        node,
        link_states=node.link_states or before.link_states,
        totem=node.totem or before.totem,
        clock_apart_s=node.clock_apart_s or before.clock_apart_s,
        storages=node.storages or before.storages,
        machines=node.machines or before.machines,
        running_guests=before.running_guests,
        paused_guests=before.paused_guests,
    )


def _apply_node(snapshot: Snapshot, value: Any) -> Snapshot:
    new = msgspec.convert(value, NodeState)
    nodes = tuple(new if node.name == new.name else node for node in snapshot.cluster.nodes)
    return replace(snapshot, cluster=replace(snapshot.cluster, nodes=nodes))


def _apply_store(snapshot: Snapshot, value: Any) -> Snapshot:
    store = msgspec.convert(value, StoreState | None)
    return replace(snapshot, cluster=replace(snapshot.cluster, store=store))


def _apply_task(snapshot: Snapshot, value: Any) -> Snapshot:
    new = msgspec.convert(value, TaskState)
    others = tuple(task for task in snapshot.tasks if task.upid != new.upid)
    return replace(snapshot, tasks=_sort_tasks((new, *others)))


_APPLY = {"cluster": _apply_cluster, "node": _apply_node, "store": _apply_store, "task": _apply_task}
