"""The progress of an operation, as the API reports it."""

from __future__ import annotations

from collections.abc import Collection

from cluster.ceph.operations import cancellation
from cluster.ceph.operations.record import Operation
from cluster.ceph.operations.titles import title
from cluster.control.ceph_operation_requests import NodeProgress, OperationProgress, OperationState, StepState
from cluster.message import Message


def describe(operation: Operation, online: Collection[str]) -> OperationProgress:
    plan, status = operation.plan, operation.status
    return {
        "id": plan.id,
        "kind": plan.kind,
        "title": plan.title,
        "state": _state(operation),
        "message": status.message,
        "on_cancel": "" if status.state == "ended" else cancellation.consequence(operation),
        "user": status.user,
        "upid": operation.position(status.node).upid,
        "start": plan.start,
        "changed": status.changed,
        "percent": percent(operation),
        "nodes": [_node(operation, node, node in online) for node in operation.nodes],
    }


def percent(operation: Operation, *nodes: str) -> int:
    names = nodes or operation.nodes
    done = sum(100 * each.done + each.percent for each in map(operation.position, names))
    return done // max(sum(len(operation.steps[each]) for each in names), 1)


def _state(operation: Operation) -> OperationState:
    if operation.status.state == "failed":
        return "failed"
    if operation.plan.is_cleanup:
        return "canceling" if operation.is_running else "canceled"
    return "running" if operation.is_running else "done"


def _node(operation: Operation, node: str, is_online: bool) -> NodeProgress:
    position, remaining = operation.position(node), operation.remaining(node)
    is_due, message = operation.is_running and node in operation.current, position.message
    state: StepState = "waiting" if remaining else "done"
    if position.has_failed:
        state = "failed"
    elif is_due and is_online:
        state = "running"
    elif is_due:
        message = Message("{node} is offline.", node=node)
    return {
        "node": node,
        "state": state,
        "step": title(remaining[0]) if remaining else "",
        "message": message,
        "percent": percent(operation, node),
        "upid": position.upid,
        "steps": [
            {
                "title": title(step),
                "state": "done" if at < position.done else state if at == position.done else "waiting",
            }
            for at, step in enumerate(operation.steps[node])
        ],
    }
