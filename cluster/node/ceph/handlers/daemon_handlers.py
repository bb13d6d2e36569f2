"""Creates and destroys monitors, managers and metadata servers, and starts and stops any daemon."""

from __future__ import annotations

from cluster.ceph import changes, config, locating, placement, safety
from cluster.ceph.forecast import Forecast
from cluster.ceph.maps import Daemon
from cluster.control import ceph_requests as requests
from cluster.errors import NotFound, wrong_field
from cluster.message import Message, joined
from cluster.node.access import require
from cluster.node.ceph import upgrade_order
from cluster.node.ceph.handlers.base import CephHandlers, may_modify
from cluster.node.dispatch import handles
from cluster.node.tasks.task_runner import TaskContext


class DaemonHandlers(CephHandlers):
    @handles(requests.CreateCephService, may_modify)
    async def create(self, request: requests.CreateCephService) -> str:
        ceph, daemon, address = self.ceph, Daemon(request.kind, request.name), "".join(request.mon_address)
        config.check_deployed(self.tree)
        if len(request.mon_address) > 1:
            raise wrong_field("mon-address", Message("must be a single address"))
        if daemon.kind == "mon":
            await ceph.monitors.check_create(daemon.id, address=address)
        elif config.is_established(self.tree) or not config.mon_host(self.tree):
            # Otherwise the task waits for the first monitor: playbooks do not wait for its creation.
            self.client()
            await ceph.services.check_create(daemon)

        async def work(task: TaskContext) -> None:
            if daemon.kind == "mon":
                await ceph.monitors.create(daemon.id, task.log, address=address)
            else:
                await ceph.services.create(daemon, task.log, hotstandby=request.hotstandby)

        return self.start(f"cephcreate{daemon.kind}", str(daemon), request.user, work)

    @handles(requests.DestroyCephService, may_modify)
    async def destroy(self, request: requests.DestroyCephService) -> str:
        monitors, services, daemon = self.ceph.monitors, self.ceph.services, Daemon(request.kind, request.name)
        await (monitors.check_destroy(daemon.id) if daemon.kind == "mon" else services.check_destroy(daemon))

        async def work(task: TaskContext) -> None:
            await (
                monitors.destroy(daemon.id, task.log) if daemon.kind == "mon" else services.destroy(daemon, task.log)
            )

        return self.start(f"cephdestroy{daemon.kind}", str(daemon), request.user, work)

    @handles(requests.ControlCephDaemons, may_modify)
    async def control(self, request: requests.ControlCephDaemons) -> str:
        control = self.ceph.control
        daemons = await control.select(request.service)
        if request.action != "start":
            await control.check_stop(daemons, force=request.force)
        if request.action == "restart" and not request.force:
            safety.refuse(await upgrade_order.obstacle(self.ceph.context, daemons))

        async def work(task: TaskContext) -> None:
            if request.action == "start":
                await control.start(daemons, task.log)
            else:
                halt = control.stop if request.action == "stop" else control.restart
                await halt(daemons, task.log, force=request.force)
            if request.action != "stop":
                await control.check_present(request.service)

        return self.start(f"srv{request.action}", request.service or "ceph", request.user, work)

    @handles(requests.CheckCephSafety, require.audit)
    async def check_safety(self, request: requests.CheckCephSafety) -> requests.CephSafety:
        """By the same rules as the action itself."""
        approval, maps, daemon = self.ceph.approval, await self.client().maps(), Daemon(request.service, request.id)
        is_osd = daemon.kind == "osd"
        is_mapped = daemon.id in (str(each.id) for each in maps.osds) if is_osd else safety.service(maps, daemon)
        if not is_mapped and daemon not in locating.nodes_of(maps, placement.all_entries(self.tree)):
            raise NotFound(Message("{daemon} does not exist.", daemon=daemon))
        is_stop = request.action == "stop"
        reason = await (approval.obstacle([daemon]) if is_stop else approval.destroy_obstacle(daemon))
        if is_osd and not is_stop:
            reason = reason or safety.last_copy_obstacle(maps, int(daemon.id))
        if reason:
            return {"safe": 0, "allowed": 0, "status": reason}
        notes = Forecast(maps, (changes.stopped if is_stop else changes.deleted)(maps, [daemon])).warnings()
        if is_osd and is_mapped and not is_stop and maps.data_pools and not await approval.is_drained(daemon):
            unconfirmed = Message("Ceph has not confirmed that all data of {osd} has moved.", osd=daemon)
            return {"safe": 0, "allowed": 1, "status": joined([unconfirmed, *notes])}
        return {"safe": 1, "allowed": 1, "status": joined(notes)} if notes else {"safe": 1, "allowed": 1}
