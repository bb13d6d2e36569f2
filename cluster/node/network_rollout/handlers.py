"""Runs a rollout as a task: checks every node, then applies to one at a time and stops at the first failure."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Sequence
from typing import Any

from cluster.control.network_requests import Preview
from cluster.control.responses import TaskStarted
from cluster.control.rollout_requests import (
    ROLLOUT_TASK,
    NodeChange,
    NodeCheck,
    NodeProgress,
    RolloutCheck,
    RolloutProgress,
    RolloutStart,
)
from cluster.errors import Busy, Conflict, InvalidInput, NotFound, PeerError, QuireError, TaskFailed
from cluster.message import Message, joined
from cluster.node.access import require
from cluster.node.access.rights import Rights
from cluster.node.dispatch import handles
from cluster.node.migration.calls import call
from cluster.node.network_rollout.member import Member
from cluster.node.network_rollout.messages import (
    ApplyState,
    CheckChange,
    FollowChange,
    RolloutCall,
    StartChange,
    Started,
)
from cluster.node.peer_lines import OpenLine
from cluster.node.tasks.task_runner import TaskContext, TaskRunner

CHECKS_AT_ONCE = 8
ROLLOUTS_KEPT = 16
RETRY_S = 1.0
SILENCE_S = 300.0  # a node that has cut itself off rolls back well within this time
NODE_S = 1800.0


class RolloutHandlers:
    def __init__(self, node: str, member: Member, tasks: TaskRunner, rights: Rights, open_line: OpenLine) -> None:
        self._node, self._member, self._tasks, self._rights, self._open_line = node, member, tasks, rights, open_line
        self._progress: dict[str, dict[str, NodeProgress]] = {}  # by UPID and node

    @handles(RolloutCheck, require.active_user)
    async def check(self, request: RolloutCheck) -> list[NodeCheck]:
        return await self._check_all(request)

    @handles(RolloutStart, require.active_user)
    async def start(self, request: RolloutStart) -> TaskStarted:
        for row in await self._check_all(request):
            if "error" in row:
                raise Conflict(Message("No node was changed. {node}: {reason}", node=row["node"], reason=row["error"]))
        if any(task.type == ROLLOUT_TASK and task.end_time_s is None for task in self._tasks.list(100)):
            raise Busy(Message("Another network change is being applied. Wait until it has finished."))
        # This node comes last: it serves the caller and runs the task.
        changes = sorted(request.changes, key=lambda change: change.node == self._node)
        rows: dict[str, NodeProgress] = {each.node: {"node": each.node, "status": "waiting"} for each in changes}
        upid = self._tasks.start(ROLLOUT_TASK, "", request.user, lambda task: self._run(task, request, changes, rows))
        self._progress = dict([*self._progress.items(), (upid, rows)][-ROLLOUTS_KEPT:])
        return {"upid": upid}

    @handles(RolloutProgress, require.active_user)
    async def progress(self, request: RolloutProgress) -> list[NodeProgress]:
        if request.upid not in self._progress:
            raise NotFound(Message("The progress of this task is no longer available. See its log."))
        if self._tasks.status(request.upid).user != request.user:
            self._rights.demand(request.user, f"/nodes/{self._node}", "Sys.Audit")
        return list(self._progress[request.upid].values())

    async def _check_all(self, request: RolloutCheck | RolloutStart) -> list[NodeCheck]:
        nodes = [change.node for change in request.changes]
        if not nodes or len(set(nodes)) < len(nodes):
            reason = Message("List at least one node, and each node only once.")
            raise InvalidInput(reason, fields={"changes": reason})
        for node in nodes:
            self._rights.demand(request.user, f"/nodes/{node}", "Sys.Modify")
        limit = asyncio.Semaphore(CHECKS_AT_ONCE)

        async def check(change: NodeChange) -> NodeCheck:
            node, address = change.node, self._address(request, change)
            try:
                async with limit:
                    found: Preview = await self._call(node, CheckChange(request.user, change, address))
            except QuireError as error:
                reason, errors = _reason(error), error.fields
                return {"node": node, "changes": "", "confirm": 0, "warnings": [], "error": reason, "errors": errors}
            return {
                "node": node,
                "changes": found["changes"],
                "confirm": found["confirm"],
                "warnings": found["warnings"],
            }

        return list(await asyncio.gather(*map(check, request.changes)))

    async def _run(
        self, task: TaskContext, request: RolloutStart, changes: Sequence[NodeChange], rows: dict[str, NodeProgress]
    ) -> None:
        try:
            for number, change in enumerate(changes):
                task.step(Message("Applying on {node}", node=change.node), number / len(changes))
                rows[change.node] = {"node": change.node, "status": "applying"}
                try:
                    await self._apply(task, request, change, rows[change.node])
                except QuireError as error:
                    row, reason = rows[change.node], _reason(error)
                    row["status"] = "unknown" if isinstance(error, PeerError) else "failed"
                    row["message"] = reason
                    raise TaskFailed(Message("Stopped at {node}: {reason}", node=change.node, reason=reason)) from None
        finally:
            for row in rows.values():
                row.pop("until", None)
                if row["status"] == "waiting":
                    row["status"] = "skipped"
                elif row["status"] == "applying":
                    row["status"], row["message"] = "unknown", Message("The node continues on its own. See its task.")

    async def _apply(self, task: TaskContext, request: RolloutStart, change: NodeChange, row: NodeProgress) -> None:
        start = StartChange(request.user, change, request.confirm_s, self._address(request, change))
        started: Started = await self._call(change.node, start)
        if not (upid := started["upid"]):
            row["status"] = "unchanged"
            task.log(Message("{node}: nothing to change", node=change.node))
            return
        row["upid"] = upid
        task.log(Message("{node}: started task {upid}", node=change.node, upid=upid))
        discard = "" if change.digest else started["digest"]  # changes that were pending before stay pending
        state = await self._follow(FollowChange(request.user, upid, discard), row)
        if state["failed"]:
            raise TaskFailed(state["status"])
        row["status"], row["message"] = "applied", ""
        if state["status"] == "OK":
            task.log(Message("{node}: applied", node=change.node))
        else:
            row["message"] = Message("Applied with warnings. See the node's task.")
            task.warn(Message("{node}: {reason}", node=change.node, reason=row["message"]))

    async def _follow(self, request: FollowChange, row: NodeProgress) -> ApplyState:
        """The change may interrupt the connection to the node, until it is complete or rolled back."""
        started_s = responded_s = time.monotonic()
        while (now_s := time.monotonic()) < min(started_s + NODE_S, responded_s + SILENCE_S):
            try:
                state: ApplyState = await self._call(row["node"], request)
            except PeerError:
                row["message"] = Message("Waiting for the node to respond")
                await asyncio.sleep(RETRY_S)
                continue
            responded_s, row["message"] = now_s, state["step"]
            row.pop("until", None)
            if state["until"]:
                row["until"] = state["until"]
            if state["status"]:
                return state
        raise PeerError(Message("The node did not report a result. Check its network before you try again."))

    async def _call(self, node: str, request: RolloutCall) -> Any:
        return await (self._member.respond(request) if node == self._node else call(self._open_line, node, request))

    def _address(self, request: RolloutCheck | RolloutStart, change: NodeChange) -> str:
        return request.local_address if change.node == self._node else ""


def _reason(error: QuireError) -> str:
    return joined(dict.fromkeys(error.fields.values())) or error.message
