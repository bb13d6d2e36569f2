"""The handler that creates a VM, also from a template, starts it and enables HA."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from functools import partial

from cluster.control.deployment_requests import DeployVm
from cluster.control.guest_requests import GuestCreated
from cluster.errors import Conflict
from cluster.message import Message
from cluster.node.access.rights import Rights
from cluster.node.dispatch import handles
from cluster.node.guests import permissions
from cluster.node.guests.config.files import GuestFiles
from cluster.node.guests.lifecycle import activation
from cluster.node.guests.lifecycle.cloning import Customization
from cluster.node.guests.lifecycle.provisioning import OtherNode, Provisioning
from cluster.node.guests.runtime.power import PowerControl
from cluster.node.guests.tasks import Task
from cluster.node.migration.calls import call
from cluster.node.migration.messages import StartClone
from cluster.node.peer_lines import OpenLine


def _may_deploy(rights: Rights, request: DeployVm) -> None:
    permissions.create(rights, request)
    if request.template is not None:
        rights.demand(request.user, f"/vms/{request.template}", "VM.Clone")
    if request.ha:
        rights.demand(request.user, "/", "Sys.Console")


@dataclass(frozen=True)
class DeploymentHandlers:
    files: GuestFiles
    vms: Provisioning
    power: PowerControl
    other_node: Callable[[str], OtherNode | None]
    open_line: OpenLine
    add_ha_resource: activation.AddHaResource

    @handles(DeployVm, _may_deploy)
    async def deploy(self, request: DeployVm) -> GuestCreated:
        if request.template is not None:
            upid, guest_id = await self._from_template(request, request.template)
        elif request.ha and request.values.get("template") == "1":
            raise Conflict(Message("A template cannot be managed by HA."))
        else:
            activate = partial(self._activate, request)
            upid, guest_id = await self.vms.create(
                request.values, request.user, request.vmid, request.start, request.limit_kib_s, request.pool, activate
            )
        return {"upid": upid, "vmid": guest_id}

    async def _from_template(self, request: DeployVm, template: int) -> tuple[str, int]:
        self.files.check_vm(template)
        if self.files.settings(template).get("template") != "1":
            raise Conflict(Message("VM {vmid} is not a template. Clone it instead.", vmid=template))
        values = dict(request.values)
        return await self.vms.clone(
            template,
            request.user,
            request.vmid,
            name=values.pop("name", ""),
            full=True,
            storage=request.storage,
            target=self.other_node(request.target),
            limit_kib_s=request.limit_kib_s,
            pool=request.pool,
            custom=Customization(values, request.disk_size, request.start),
            activate=partial(self._activate, request),
        )

    async def _activate(self, request: DeployVm, task: Task, guest_id: int) -> None:
        start = partial(self._start, task, guest_id, request.target) if request.start else None
        await activation.activate(task, f"vm:{guest_id}", start, self.add_ha_resource if request.ha else None)

    async def _start(self, task: Task, guest_id: int, target: str) -> None:
        if self.files.is_here(guest_id):
            await self.power.power_on(task, guest_id)
        else:
            await call(self.open_line, target, StartClone(guest_id, task.user))
