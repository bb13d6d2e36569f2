"""Handlers and permission checks of the acceptance test."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from functools import partial

from cluster.acceptance import plan, report
from cluster.control import acceptance_requests as requests
from cluster.control.responses import TaskStarted
from cluster.deadline import wait_for_event
from cluster.errors import Conflict, wrong_field
from cluster.health import releases
from cluster.message import Message
from cluster.node.acceptance.checks import Checks
from cluster.node.acceptance.messages import CheckReset
from cluster.node.acceptance.run import Run
from cluster.node.acceptance.vm import Nodes
from cluster.node.access import require
from cluster.node.access.rights import Rights
from cluster.node.dispatch import handles
from cluster.node.guests.tasks import Task
from cluster.node.tasks.task_runner import TaskRunner
from cluster.storage.definition import Storage

BEGIN_S = 10.0
Selection = requests.StartAcceptanceTest | requests.PlanAcceptanceTest


def _may_start(rights: Rights, request: Selection) -> None:
    """The steps run as root@pam, with settings that the user cannot influence. The handler checks the storages."""
    rights.demand_active(request.user)
    rights.demand(request.user, "/", "Sys.Audit", "Sys.Modify")
    rights.demand(request.user, "/vms", "VM.Allocate")
    if request.reset:
        rights.demand(request.user, "/", "Sys.Console")
        rights.demand(request.user, f"/nodes/{request.reset}", "Sys.PowerMgmt")


@dataclass(frozen=True)
class AcceptanceHandlers:
    nodes: Nodes
    storages: Callable[[], Sequence[Storage]]
    tasks: TaskRunner
    rights: Rights

    @handles(requests.StartAcceptanceTest, _may_start)
    async def start(self, request: requests.StartAcceptanceTest) -> TaskStarted:
        records, begun = self.nodes.records, asyncio.Event()
        nodes, storages = await self._admitted(request)

        async def work(task: Task) -> None:
            run = Run(self.nodes, task)
            try:
                await records.begin(run.record)
            finally:
                begun.set()
            checks = Checks(run, storages, are_named=bool(request.storages))
            await run.perform(partial(checks.run, nodes, request.reset))

        upid = self.tasks.start("acceptancetest", "", request.user, work)
        await wait_for_event(begun, BEGIN_S)  # so that the client does not read the previous test
        return {"upid": upid}

    @handles(requests.PlanAcceptanceTest, _may_start)
    async def preview(self, request: requests.PlanAcceptanceTest) -> list[str]:
        nodes, storages = await self._admitted(request)
        steps = [f"Test {', '.join(nodes)} with temporary VMs on the storages {', '.join(storages)}."]
        return [*steps, f"Let the watchdog reset {request.reset}."] if request.reset else steps

    @handles(requests.ReadAcceptanceTest, require.audit)
    async def read(self, request: requests.ReadAcceptanceTest) -> requests.AcceptanceReport | None:
        if (run := self.nodes.records.run()) is None:
            return None
        leftovers = self.nodes.records.leftovers()
        text = await asyncio.to_thread(report.render, run, leftovers, self.storages())
        return {**run, "report": text, "leftovers": leftovers}

    @handles(requests.CleanUpAcceptanceTest, require.root)
    async def clean_up(self, request: requests.CleanUpAcceptanceTest) -> None:
        await self.nodes.local.clean_up()

    async def _admitted(self, request: Selection) -> tuple[list[str], dict[str, Storage]]:
        records = self.nodes.records
        nodes = _selected("nodes", request.nodes, [each.name for each in records.state().nodes])
        if all(each.is_witness for each in records.state().nodes if each.name in nodes):
            raise wrong_field("nodes", Message("must include a node that runs guests"))
        usable = {each.name: each for each in self.storages() if each.is_used and not each.disabled}
        usable = {name: each for name, each in usable.items() if {"images", "backup"} & {*each.content}}
        storages = {name: usable[name] for name in _selected("storages", request.storages, [*usable])}
        for name in storages:
            self.rights.demand(request.user, f"/storage/{name}", "Datastore.AllocateSpace")
        await records.catch_up()
        records.check_idle()
        if request.reset:
            await self._check_reset(request.reset, nodes, [*storages.values()])
        return nodes, storages

    async def _check_reset(self, name: str, nodes: Sequence[str], storages: Sequence[Storage]) -> None:
        """The node checks again just before the reset."""
        state = self.nodes.records.state()
        node = state.node(name)
        if node is None or name not in nodes:
            raise wrong_field("reset", Message("must be one of the tested nodes"))
        if len(nodes) < 2:
            raise Conflict(Message("A failover needs a cluster, and at least two tested nodes."))
        if node.local:
            raise Conflict(Message("{name} would lead the test. Start the test on another node.", name=name))
        if obstacle := plan.node_obstacle(node, state.engine):
            raise Conflict(obstacle.message)
        releases.require(state, plan.FIRST_RELEASE)  # HA may move the VM to any node, which must then delete it
        if not any(each.shared and "images" in each.content and each.is_for(name) for each in storages):
            raise Conflict(Message("A failover needs a shared storage for VM disks. Add or select one."))
        await self.nodes.call(name, CheckReset())


def _selected(field: str, wanted: Sequence[str], offered: list[str]) -> list[str]:
    if unknown := [each for each in wanted if each not in offered]:
        raise wrong_field(field, Message("{name} does not exist, or cannot be tested.", name=unknown[0][:64]))
    return [each for each in offered if each in wanted or not wanted]
