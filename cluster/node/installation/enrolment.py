"""Creates or joins the cluster at the first boot, and retries while the failure may be temporary."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from dataclasses import dataclass

from cluster.control.membership_requests import CreateCluster, JoinCluster
from cluster.errors import Conflict, FingerprintMismatch, PeerError, PeerRefused, TaskFailed
from cluster.first_boot.section import ClusterSection
from cluster.membership.join import invitation
from cluster.membership.join.token_session import signed_in
from cluster.membership.workflow.clock import Clock
from cluster.message import Message
from cluster.node.membership.workflows import Workflows
from cluster.node.tasks.task_runner import TaskContext, TaskRunner
from cluster.secret import Secret

PEER_S, POLL_S = 600.0, 5.0
ATTEMPTS, PAUSE_S = 5, 20.0
SUBTASK_S = 900.0


async def await_subtask(tasks: TaskRunner, upid: str, task: TaskContext) -> None:
    """Repeats its warnings in `task`. Raises TaskFailed."""
    status = (await tasks.wait(upid, SUBTASK_S)).status or ""
    if status != "OK" and not status.startswith("WARNINGS"):
        raise TaskFailed(status)
    for _, line in tasks.log(upid, limit=0)[1]:
        if line.startswith("WARN: "):
            task.warn(line.removeprefix("WARN: "))


@dataclass(frozen=True)
class Enrolment:
    name: str
    workflows: Workflows
    tasks: TaskRunner
    clock: Clock

    async def run(self, settings: ClusterSection, task: TaskContext, prepare: Callable[[], Awaitable[None]]) -> None:
        """`prepare` runs once the checks have passed, which include that a node to replace is dead."""
        request = _request(settings)
        if isinstance(request, JoinCluster):
            await self._await_peer(request, task)
        for attempt in range(1, ATTEMPTS + 1):
            try:
                if obstacle := (await self.workflows.preview(request)).obstacle:
                    raise TaskFailed(obstacle)
                await prepare()
                await await_subtask(self.tasks, self._start(request), task)
                return
            except TaskFailed as error:
                if attempt == ATTEMPTS:
                    raise
                task.log(f"Attempt {attempt} of {ATTEMPTS}: {error.message}")
            await self.clock.sleep(PAUSE_S)

    def _start(self, request: CreateCluster | JoinCluster) -> str:
        return self.workflows.join(request) if isinstance(request, JoinCluster) else self.workflows.create(request)

    async def _await_peer(self, request: JoinCluster, task: TaskContext) -> None:
        session = await signed_in(self.workflows.checked_join(request), self.workflows.peer, self.clock)
        end_s, logged = self.clock.monotonic_s() + PEER_S, ""
        while True:
            try:
                is_settled = not self.workflows.has_unfinished  # otherwise the peer may still list an interrupted join
                members = (await session.get("/cluster/config/join"))["nodelist"]
                if is_settled or self.clock.monotonic_s() > end_s:
                    break
            except PeerError as error:
                if _is_final(error) or self.clock.monotonic_s() > end_s:
                    raise
                if error.message != logged:
                    task.log(f"Waiting: {(logged := error.message)}")
            await self.clock.sleep(POLL_S)
        # An entry without a certificate may be left from this node's own interrupted join.
        if not request.replace and any(each["name"] == self.name and each.get("pve_fp") for each in members):
            raise Conflict(Message("The cluster already has a node named {name}.", name=self.name))


def _is_final(error: PeerError) -> bool:
    """A peer's refusal has no code. That for a clock difference does not mention the token, and NTP may yet fix it."""
    return isinstance(error, FingerprintMismatch) or (isinstance(error, PeerRefused) and "join token" in error.message)


def _request(settings: ClusterSection) -> CreateCluster | JoinCluster:
    if settings.create:
        return CreateCluster(settings.create, settings.links)
    peer = invitation.decode(settings.join.reveal())
    return JoinCluster(
        hostname=peer.address,
        fingerprint=peer.fingerprint,
        token=Secret(peer.token),
        cluster_uuid=peer.cluster_uuid,
        links=settings.links,
        replace=settings.replace,
    )
