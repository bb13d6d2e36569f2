"""Handlers for power actions, and for input to a running VM."""

from __future__ import annotations

from dataclasses import dataclass

from cluster.access.names import is_self_or_token
from cluster.control import guest_requests as requests
from cluster.control.responses import TaskStarted
from cluster.guests.keys import Kind
from cluster.guests.start_options import StartOptions
from cluster.node.access import require
from cluster.node.access.rights import Rights
from cluster.node.containers.power import ContainerPower
from cluster.node.dispatch import handles
from cluster.node.guests import permissions
from cluster.node.guests.config.files import GuestFiles
from cluster.node.guests.runtime.agent import GuestAgent
from cluster.node.guests.runtime.boot import BootStart
from cluster.node.guests.runtime.bulk_actions import BulkActions
from cluster.node.guests.runtime.power import PowerControl
from cluster.node.guests.runtime.strays import Strays
from cluster.node.tasks.task_runner import RUNNING_MAX, TaskRunner


@dataclass(frozen=True)
class PowerHandlers:
    files: GuestFiles
    vms: PowerControl
    containers: ContainerPower
    bulk: BulkActions
    boot: BootStart
    agent: GuestAgent
    strays: Strays
    tasks: TaskRunner
    rights: Rights

    @handles(requests.StartGuest, permissions.start)
    async def start(self, request: requests.StartGuest) -> TaskStarted:
        if self.files.is_container(request.vmid):
            return {
                "upid": await self.containers.start(
                    request.vmid, request.user, permissions.skipped_lock(request), request.debug
                )
            }
        options = StartOptions(request.machine, request.force_cpu, request.timeout_s or 0)
        return {"upid": self.vms.start(request.vmid, request.user, permissions.skipped_lock(request), options)}

    @handles(requests.EndGuest, require.on_guest("VM.PowerMgmt"))
    async def end(self, request: requests.EndGuest) -> TaskStarted:
        guest_id, user, skip_lock = request.vmid, request.user, bool(permissions.skipped_lock(request))
        if request.how in ("stop", "shutdown"):
            self.boot.skip(guest_id)  # also if the request fails because the guest is still waiting to start
        if request.how == "stop" and (kind := self.strays.kind_of(guest_id)):
            upid = (self.containers if kind is Kind.CONTAINER else self.vms).stop_stray(guest_id, user)
        elif request.how == "reset":
            self.files.check_vm(guest_id)
            await self.vms.check_running(guest_id)
            upid = self.vms.reset(guest_id, user, permissions.skipped_lock(request))
        elif self.files.is_container(guest_id):
            upid = await self.containers.end(guest_id, user, request.how, request.timeout_s, request.force, skip_lock)
        elif request.how == "stop":
            upid = self.vms.stop(guest_id, user, skip_lock)
        elif request.how == "shutdown":
            if not request.force:
                await self.vms.check_awake(guest_id)
            upid = self.vms.shut_down(guest_id, user, request.timeout_s, request.force, skip_lock)
        else:
            await self.vms.check_awake(guest_id)
            await self.vms.check_running(guest_id)
            upid = self.vms.reboot(guest_id, user, request.timeout_s)
        if request.overrule_shutdown:
            self._abort_shutdowns(guest_id, user)
        return {"upid": upid}

    def _abort_shutdowns(self, guest_id: int, user: str) -> None:
        may_abort_all = self.rights.may(user, f"/nodes/{self.files.node}", "Sys.Modify")
        for task in self.tasks.list(RUNNING_MAX):
            is_shutdown = task.type in ("qmshutdown", "vzshutdown") and task.id == str(guest_id)
            if is_shutdown and (may_abort_all or is_self_or_token(user, task.user)):
                self.tasks.stop(task.upid)

    @handles(requests.SuspendGuest, permissions.suspend)
    async def suspend(self, request: requests.SuspendGuest) -> TaskStarted:
        if request.to_disk:
            self.files.check_native(request.vmid)
            self.files.check_vm(request.vmid)
            return {
                "upid": self.vms.hibernate(
                    request.vmid, request.user, request.storage, permissions.skipped_lock(request)
                )
            }
        if self.files.is_container(request.vmid):
            return {"upid": await self.containers.pause(request.vmid, request.user)}
        await self.vms.check_running(request.vmid)
        return {"upid": self.vms.pause(request.vmid, request.user, permissions.skipped_lock(request))}

    @handles(requests.ResumeGuest, require.on_guest("VM.PowerMgmt"))
    async def resume(self, request: requests.ResumeGuest) -> TaskStarted:
        if self.files.is_container(request.vmid):
            return {"upid": await self.containers.resume(request.vmid, request.user)}
        if not self.vms.hibernation.holds(request.vmid):
            await self.vms.check_running(request.vmid)
        return {"upid": self.vms.resume(request.vmid, request.user, permissions.skipped_lock(request))}

    @handles(requests.StartGuests, require.on_guests("VM.PowerMgmt"))
    async def start_all(self, request: requests.StartGuests) -> TaskStarted:
        return {"upid": self.bulk.start(request.vmids, request.user, request.force, request.workers)}

    @handles(requests.EndGuests, require.on_guests("VM.PowerMgmt"))
    async def end_all(self, request: requests.EndGuests) -> TaskStarted:
        return {"upid": self.bulk.end(request.vmids, request.user, request.timeout_s, request.force, request.workers)}

    @handles(requests.AskAgent, require.on_guest("VM.GuestAgent.Audit", "VM.GuestAgent.Unrestricted"))
    async def query_agent(self, request: requests.AskAgent) -> object:
        return await self.agent.ask(request.vmid, request.command)

    @handles(requests.SendKey, require.on_guest("VM.Console"))
    async def send_key(self, request: requests.SendKey) -> None:
        self.files.check_vm(request.vmid)
        await self.agent.press(request.vmid, request.key.reveal())
