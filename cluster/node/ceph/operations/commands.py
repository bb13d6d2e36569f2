"""Reviews, starts, retries and cancels operations. A start repeats every check of the review."""

from __future__ import annotations

import time
import uuid
from collections.abc import Callable, Collection
from datetime import UTC, datetime

from msgspec.structs import asdict, replace

from cluster.ceph import config, file_systems, placement, pools, safety
from cluster.ceph.operations import cancellation, growth, record, replacement, restart, retirement
from cluster.ceph.operations.preflight import Preflight
from cluster.ceph.operations.record import Operation, Plan
from cluster.ceph.operations.titles import title
from cluster.control import ceph_operation_requests as requests
from cluster.errors import Conflict, InvalidInput
from cluster.message import Message, joined
from cluster.node.ceph.lock import Locked
from cluster.node.ceph.operations import reviews
from cluster.node.ceph.operations.driver import Driver
from cluster.node.ceph.operations.environment import OperationEnvironment
from cluster.node.ceph.operations.journal import CHANGED, Journal
from cluster.node.ceph.operations.surveyor import Surveyor
from cluster.node.store.api_store import ApiStore
from cluster.node.tasks.task_runner import TaskContext
from cluster.updates import rolling

ERRORS_SHOWN = 5
_PLANNERS: dict[type[requests.Change], Callable[..., Plan]] = {
    requests.Deploy: growth.deploy,
    requests.AddDisks: growth.add_disks,
    requests.AddNode: growth.add_node,
    requests.ReplaceDisk: replacement.replace_disk,
    requests.RetireNode: retirement.retire_node,
}


class Commands:
    def __init__(self, env: OperationEnvironment, is_exiting: Callable[[], bool]) -> None:
        self.env, self.surveyor, self.journal = env, Surveyor(env), Journal(ApiStore(env.store))
        self.driver = Driver(env, self.journal, is_exiting)

    async def candidates(self) -> requests.Candidates:
        return reviews.candidates(await self.surveyor.survey(maps=False))

    async def review(self, change: requests.Change) -> requests.Review:
        return reviews.review(*await self._plan(change), datetime.now(UTC).date())

    async def start(self, change: requests.Change, user: str) -> str:
        previous = self.journal.read()
        return await self._launch(*await self._plan(change), user, previous)

    async def restart(self, request: requests.RestartCephDaemons) -> str:
        previous = self.journal.read()
        if request.resume:
            return await self._resume(previous, request)
        check, plan = await self._plan_restart(request)
        check.refuse(self._update_obstacle())
        if request.dry_run or not (plan.steps or check.errors):
            return self._log_only(plan, request.user, [*check.errors, *check.warnings])
        return await self._launch(check, plan, request.user, previous)

    async def finish_upgrade(self, user: str, stale: Collection[str]) -> str:
        previous = self.journal.read()
        check, plan = await self._plan_restart(
            requests.RestartCephDaemons("all", user, force=True, only_outdated=True), stale
        )
        return await self._launch(check, plan, user, previous) if plan.steps else ""

    async def retry(self, operation: Operation, user: str) -> str:
        def retried(latest: Operation) -> Operation:
            if latest.status.state != "failed":
                raise Conflict(Message("The Ceph operation has not failed."))
            return latest.retried(user, self.env.node)

        safety.refuse(self._lock_obstacle() or self._update_obstacle())
        return await self._control(operation, retried, user)

    async def cancel(self, operation: Operation, user: str) -> str:
        def canceled(latest: Operation) -> Operation:
            if latest.status.state == "ended":
                raise Conflict(CHANGED)
            if latest.plan.is_cleanup and latest.is_running:
                raise Conflict(Message("The Ceph operation is already being canceled."))
            return cancellation.canceled(latest, user, self.env.node, self.env.online())

        safety.refuse(self._lock_obstacle())
        return await self._control(operation, canceled, user)

    async def _control(self, operation: Operation, edit: Callable[[Operation], Operation], user: str) -> str:
        if (edited := await self.journal.change(operation, edit, user)) is None:
            raise Conflict(CHANGED)
        return await self.driver.task_for(edited)

    async def _launch(self, check: Preflight, plan: Plan, user: str, previous: Operation | None) -> str:
        safety.refuse(joined(check.errors[:ERRORS_SHOWN]))
        plan = replace(plan, notes=(*check.summary, *check.warnings))
        return await self.driver.task_for(await self.journal.create(plan, user, self.env.node, previous))

    async def _preflight(self, *, is_new: bool = False, disks: bool = True) -> Preflight:
        if not is_new:
            config.check_deployed(self.env.store.tree)
        check = Preflight(await self.surveyor.survey(maps=not is_new, disks=disks), lambda: str(uuid.uuid4()))
        if other := record.unfinished(self.env.store.tree):
            check.refuse(
                Message(
                    "Another Ceph operation has not finished: {title}. Wait for it, or cancel it.", title=other.title
                )
            )
        check.refuse(self._lock_obstacle())
        return check

    async def _plan(self, change: requests.Change) -> tuple[Preflight, Plan]:
        check = await self._preflight(is_new=isinstance(change, requests.Deploy))
        check.refuse(self._update_obstacle())
        if isinstance(change, requests.Deploy):
            self._check_new(check, change)
        plan = _PLANNERS[type(change)](check, **asdict(change))
        if plan.setup and not check.errors:
            await self.env.ceph.configuration.check_init(plan.setup.network, plan.setup.cluster_network)
        if not check.errors:
            await self.surveyor.examine(check, plan)
        return check, plan

    def _check_new(self, check: Preflight, change: requests.Deploy) -> None:
        tree = self.env.store.tree
        deployed = config.deployment(tree)
        check.refuse(config.FOREIGN if config.is_foreign(tree) else "")
        if deployed and (deployed.is_established or deployed.founders or placement.nodes(tree)):
            check.refuse(Message("Ceph is already deployed. Add disks or nodes to it instead."))
        for node in check.survey.nodes.values():
            check.refuse(node.error if node.is_outdated else "")
        try:
            pools.check_name(change.pool)
            for name in (change.pool, growth.FILE_SYSTEM) if change.cephfs else (change.pool,):
                self.env.ceph.storages.check_new(name)
        except (Conflict, InvalidInput) as error:
            check.refuse(error.message)

    async def _plan_restart(
        self, request: requests.RestartCephDaemons, stale: Collection[str] = ()
    ) -> tuple[Preflight, Plan]:
        check = await self._preflight(disks=False)
        osds = (await self.env.ceph.client.command("osd dump"))["osds"] if request.set_noout else []
        return check, restart.restart(
            check,
            request.service_type,
            node=self.env.node if request.local else "",
            stale=stale if request.only_outdated else check.survey.nodes,
            force=request.force,
            noout={each["osd"] for each in osds if "noout" not in each["state"]},  # an administrator's flag stays
            timeout_s=request.timeout,
            fs_settings=file_systems.cooperative_settings(await self.env.ceph.client.command("fs dump")),
        )

    async def _resume(self, operation: Operation | None, request: requests.RestartCephDaemons) -> str:
        node = self.env.node
        if (
            not operation
            or operation.plan.kind != "restart"
            or operation.plan.is_cleanup
            or node not in operation.current
        ):
            raise Conflict(Message("{node} has no interrupted restart to resume.", node=node))
        if request.dry_run:
            return self._log_only(replace(operation.plan, steps=tuple(operation.remaining(node))), request.user, [])
        return await self.retry(operation, request.user)

    def _log_only(self, plan: Plan, user: str, warnings: list[str]) -> str:
        async def work(task: TaskContext) -> None:
            for line in warnings:
                task.warn(line)
            for step in plan.steps:
                task.log(f"Planned on {step.node}: {title(step)}")
            task.log("No daemon was restarted.")

        return self.env.tasks.start("srvrestart", plan.subject, user, work)

    def _lock_obstacle(self) -> str:
        try:
            self.env.ceph.lock.check_step(record.LOCK_OWNER)
        except Locked as error:
            return error.message
        return ""

    def _update_obstacle(self) -> str:
        is_updating = rolling.is_under_way(rolling.read(self.env.store.tree), time.time())
        return Message("A rolling update is in progress. Pause it first.") if is_updating else ""
