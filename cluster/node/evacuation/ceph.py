"""Retires a node from Ceph, as part of the task that removes it."""

from __future__ import annotations

from dataclasses import dataclass

from cluster.control.ceph_operation_requests import RetireNode
from cluster.control.membership_requests import RemovalPreview
from cluster.errors import QuireError, TaskFailed
from cluster.message import Message, joined
from cluster.node.ceph.loader import CephLoader
from cluster.node.guests.tasks import Task
from cluster.node.tasks.task_runner import TaskRunner

DRAIN_S = 14 * 86400.0


@dataclass(frozen=True)
class CephRetirement:
    loader: CephLoader
    tasks: TaskRunner

    async def review(self, plan: RemovalPreview) -> tuple[str, list[str]]:
        """The reason for a refusal, if any, and the consequences."""
        try:
            review = await (await self.loader.load()).operations.review(_change(plan))
        except QuireError as error:
            return error.message, []
        if review["errors"]:
            hint = "" if plan.online else Message("For more options, retire the node on the Ceph page.")
            return joined([*review["errors"], hint]), []
        return "", list(filter(None, (joined(review["summary"]), *review["warnings"])))

    async def run(self, plan: RemovalPreview, task: Task) -> None:
        task.step(Message("Retire {node} from Ceph", node=plan.node), 0.2)
        upid = await (await self.loader.load()).operations.start(_change(plan), task.user)
        task.log("The Ceph page shows the progress. The retirement continues even if this task is stopped.")
        if (ended := await self.tasks.wait(upid, DRAIN_S)).failed:
            raise TaskFailed(Message("{name} stays in the cluster. {reason}", name=plan.node, reason=ended.status))


def _change(plan: RemovalPreview) -> RetireNode:
    return RetireNode(name=plan.node, dead=not plan.online)
